package why_test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

func subscriptionOf(user string, began time.Duration, change func(*records.Record)) records.Record {
	return newRecord(began, func(r *records.Record) {
		r.User = user
		change(r)
	})
}

func refusalOf(user string, at time.Duration, reason string) records.Record {
	return subscriptionOf(user, at, func(r *records.Record) {
		r.Refused = 1
		setEnded(r, at, reason)
	})
}

// These causes need facts that a test with a real node cannot arrange quickly.
func TestVerdictKeepsItsCause(t *testing.T) {
	t.Parallel()
	const lead = 9 * time.Second
	leap := why.Leap{Time: afterNoon(-lead), First: m1 - 100, Last: m1 + 100}
	received := func(r *records.Record) { r.After, r.Sent = m0, m1 }
	departure := func(at time.Duration) []why.Departure { return []why.Departure{{Node: "n2", Time: afterNoon(at)}} }

	for name, test := range map[string]struct {
		change   func(f *why.Facts)
		outcome  why.Outcome
		want     string
		unwanted string
	}{
		"ID ahead, default lifetime": {func(f *why.Facts) {
			f.Leaps = []why.Leap{leap}
			f.Policy.Expire, f.Stored[1].Expires = time.Hour, afterNoon(time.Hour-lead)
			f.Records = []records.Record{subscriptionOf("ada", -2*time.Second, received)}
		}, why.Late, "7 s late", "perhaps"},
		"ID ahead, other lifetime": {func(f *why.Facts) {
			f.Leaps = []why.Leap{leap}
			f.Records = []records.Record{subscriptionOf("ada", -2*time.Second, received)}
		}, why.Delivered, "may have taken up to 9 s longer", ""},
		"ID ahead, client connected all the time": {func(f *why.Facts) {
			f.Leaps = []why.Leap{leap}
			f.Records = []records.Record{subscriptionOf("ada", -lead, received)}
		}, why.Delivered, "perhaps up to 9 s earlier", "longer"},
		"ID ahead, deleted before its time": {func(f *why.Facts) {
			f.Leaps, f.Stored = []why.Leap{leap}, f.Stored[:1]
			f.Deletions = []why.Deletion{{Time: afterNoon(-time.Second), By: "ops", IDs: []int64{m1}}}
		}, why.Gone, `deleted by "ops"`, "has expired"},
		"a push that shortens a short lifetime": {func(f *why.Facts) {
			f.Policy.Expire, f.Stored[1].Expires = 30*time.Second, afterNoon(25*time.Second)
			f.Records = []records.Record{subscriptionOf("ada", -2*time.Second, received)}
		}, why.Delivered, "", "late"},
		"a push that shortens a long lifetime": {func(f *why.Facts) {
			f.Policy.Expire, f.Stored[1].Expires = time.Hour, afterNoon(time.Hour-lead)
			f.Records = []records.Record{subscriptionOf("ada", -2*time.Second, received)}
		}, why.Delivered, "", "late"},
		"an edit keeps its expiry": {func(f *why.Facts) {
			f.Leaps = []why.Leap{leap}
			f.Policy.Expire, f.Stored[1].Expires = time.Hour, afterNoon(time.Hour-lead)
			f.Stored[1].First = message.IDAt(afterNoon(-lead))
			f.Records = []records.Record{subscriptionOf("ada", -2*time.Second, received)}
		}, why.Delivered, "", "late"},

		"a node has left since the push": {func(f *why.Facts) {
			f.Departures = departure(time.Second)
			f.Records = []records.Record{subscriptionOf("ada", time.Minute, func(*records.Record) {})}
		}, why.Unknown, "n2 has left the cluster", "Not received"},
		"a node has left, and another has delivered": {func(f *why.Facts) {
			f.Departures = departure(time.Second)
			f.Records = []records.Record{subscriptionOf("ada", -time.Minute, received)}
		}, why.Delivered, "n2 has left the cluster", ""},
		"a node has left before the push": {func(f *why.Facts) {
			f.Departures = departure(-time.Second)
			f.Records = []records.Record{subscriptionOf("ada", time.Minute, func(*records.Record) {})}
		}, why.Waiting, "Not received", "n2"},
		"a node has left with its audit log": {func(f *why.Facts) {
			f.Departures, f.Stored = departure(time.Second), f.Stored[:1]
		}, why.Unknown, "has expired, or was deleted", ""},
		"a node has left, and the key stores nothing": {func(f *why.Facts) {
			f.Departures, f.Stored, f.Last = departure(time.Second), nil, 0
		}, why.Unknown, "n2 has left the cluster", ""},

		"one of several users is refused": {func(f *why.Facts) {
			f.Records = []records.Record{
				refusalOf("bob", time.Second, records.TokenExpired),
				subscriptionOf("ada", -time.Minute, received),
				subscriptionOf("bob", -time.Minute, func(r *records.Record) { setEnded(r, -time.Second, "failed") }),
			}
		}, why.Waiting, `user "bob" (it was refused, because its token had expired)`, ""},
		"an unstored message meets a wrong secret": {func(f *why.Facts) {
			f.Stored, f.Last = nil, 0
			f.Records = []records.Record{refusalOf("", -time.Second, records.TokenSignature)}
		}, why.NotStored, "signed with another key or secret", ""},
		"an expired message keeps the advice about the secret": {func(f *why.Facts) {
			f.Stored = f.Stored[:1]
			f.Records = []records.Record{refusalOf("", -time.Second, records.TokenSignature)}
		}, why.Gone, "the same secret", ""},
		"a user of a shared key may have been refused": {func(f *why.Facts) {
			f.User = "ada"
			f.Records = []records.Record{refusalOf("", -time.Second, records.TokenSignature)}
		}, why.Waiting, "A possible cause: 1 client was refused before its user was known", "could not"},
		"another user's refusal is no cause for a personal key": {func(f *why.Facts) {
			f.Owner = "ada"
			f.Records = []records.Record{refusalOf("bob", -time.Second, records.TokenExpired)}
			f.Records[0].IsKeyUncertain = true
		}, why.Waiting, "No client has subscribed", "refused"},
	} {
		f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1), Last: m1, Since: afterNoon(-24 * time.Hour)}
		test.change(&f)
		a := f.Explain(m1)
		got := describe(a)
		if a.Outcome != test.outcome || !strings.Contains(got, test.want) || test.unwanted != "" && strings.Contains(got, test.unwanted) {
			t.Errorf("%s: the answer is %s: %s\nwant %s with %q and without %q", name, a.Outcome, got, test.outcome, test.want, test.unwanted)
		}
	}
}
