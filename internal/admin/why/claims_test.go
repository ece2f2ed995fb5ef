package why_test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
)

// A record has the highest ID that was sent on a connection, but not the time of any message.
func TestAnswerDoesNotDateTheSendingOfAMessage(t *testing.T) {
	t.Parallel()
	const sent = "; sent at an unrecorded time"
	for name, test := range map[string]struct {
		change func(r *records.Record)
		isSent bool
	}{
		"acknowledged":   {func(r *records.Record) { r.Sent = m1 }, true},
		"confirmed":      {func(r *records.Record) { r.Sent, r.Confirmed = m1, m1 }, true},
		"behind a proxy": {func(r *records.Record) { r.Sent, r.Proxied = m1, true }, true},
		"unacknowledged": {func(r *records.Record) { r.Sent, r.Unacknowledged = m1, 500 }, true},
		"network lost": {func(r *records.Record) {
			r.Sent, r.Unacknowledged = m1, 500
			setEnded(r, time.Second, "heartbeat_timeout")
		}, true},
		"not sent yet": {func(*records.Record) {}, false},
		"node killed":  {func(r *records.Record) { r.Open = false }, false},
	} {
		returned := newRecord(time.Minute, func(r *records.Record) { r.After, r.Sent = m0, m1 })
		for _, later := range [][]records.Record{nil, {returned}} {
			f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1), Last: m1, Since: afterNoon(-24 * time.Hour)}
			f.Records = append(later, newRecord(-time.Minute, test.change))

			got := describe(f.Explain(m1))
			if strings.Contains(got, "\nsent") || strings.Contains(got, "at once") {
				t.Errorf("%s: the answer says when the message was sent:\n%s", name, got)
			}
			if strings.Contains(got, sent) != test.isSent {
				t.Errorf("%s: want %q in the answer: %t\n%s", name, sent, test.isSent, got)
			}
		}
	}
}

func TestAnswerSaysWhatPreventsANotification(t *testing.T) {
	t.Parallel()
	failed := why.Notification{First: m1, Last: m1, State: why.Failed, Via: why.ViaWebPush, Users: []string{"bob"}, Status: 429, IsRetried: true}
	for isInbox, want := range map[bool]string{false: "unless the message is acknowledged", true: "unless the message is seen"} {
		for state, notifications := range map[string][]why.Notification{"due": nil, "retried": {failed}} {
			f := why.Facts{
				Now: afterNoon(10 * time.Second), Stored: storedMessages(m0, m1), Last: m1, Notifications: notifications,
				Positions: []why.Position{position("bob", "phone", m0)},
				Deadlines: map[int64]time.Time{m1: afterNoon(30 * time.Second)},
			}
			f.Policy.IsInbox = isInbox

			got := describe(f.Explain(m1))
			if n := strings.Count(got, want); n == 0 || n != strings.Count(got, "unless") {
				t.Errorf("%s, with inbox = %t: want only the condition %q:\n%s", state, isInbox, want, got)
			}
		}
	}
}

// The reason "draining" does not show that an operator has drained the node.
func TestAnswerNamesEachCauseOfDraining(t *testing.T) {
	t.Parallel()
	f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1), Last: m1, Since: afterNoon(-24 * time.Hour)}
	f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "draining") })}

	const want = "node was stopped, drained or replaced, or had lost its store"
	if got := describe(f.Explain(m1)); strings.Count(got, want) != strings.Count(got, "drained") || !strings.Contains(got, want) {
		t.Errorf("want %q wherever the answer mentions the end:\n%s", want, got)
	}
}
