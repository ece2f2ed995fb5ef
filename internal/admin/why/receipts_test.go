package why_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// position returns a position that reached id five seconds after the push of that message.
func position(user, device string, id int64) why.Position {
	return why.Position{User: user, Device: device, ID: id, Time: message.IDTime(id).Add(5 * time.Second)}
}

func onDevice(r records.Record, device string) records.Record {
	r.Device = device
	return r
}

// describe returns all texts of an answer, and its receipts in the form user/device=state.
func describe(a why.Answer) (all string) {
	all = fmt.Sprintf("%s %s\nall=%s;", a.Text, a.Advice, a.State)
	for _, r := range a.Receipts {
		all += fmt.Sprintf(" %s/%s=%s", r.User, r.Device, r.State)
	}
	for _, e := range a.Events {
		all += "\n" + e.Text
	}
	return all
}

// TestExplainWithPositions explains the message m1.
func TestExplainWithPositions(t *testing.T) {
	t.Parallel()
	const hour, minute = time.Hour, time.Minute
	type (
		tabs  = []records.Record
		saved = []why.Position
	)
	phone := onDevice(tab("bob", -minute, m2), "phone")
	proxied, killed, anonymous := phone, phone, phone
	proxied.Proxied, proxied.Unacknowledged, killed.Open = true, 1000, false
	filtered := phone
	filtered.HasFilter = true
	anonymous.User, anonymous.Token, anonymous.Unacknowledged = "", 7, 1000
	unnamed := onDevice(anonymous, "")
	unnamed.Unacknowledged = 0
	tokenPosition := why.Position{Token: 7<<32 | 1, Device: "phone", ID: m1, Time: noon}
	pump := tab("bob", -time.Minute, m2)
	pump.Protocol = "tcp"
	returned := tab("bob", minute, m2)
	returned.After = m0
	// The node starts this subscription after m1, and the next pong moves the position there.
	tablet, atGap := onDevice(tab("bob", 4*time.Second, 0), "tablet"), position("bob", "tablet", m1)
	tablet.After, tablet.From = m1, m1
	tabletLater, tabletOnTCP := tablet, tablet
	tabletLater.Began, tabletOnTCP.Protocol = afterNoon(minute), "tcp"
	tabletLeft := closed(onDevice(tab("bob", -hour, m0), "tablet"), -minute, "peer_closed")
	phoneBehind := position("bob", "phone", m0)
	enrolled := position("bob", "", m2)
	enrolled.EnrolledAt = m2
	handled := position("ada", "main", m1)
	noRecords := func(f *why.Facts) { f.Since = f.Now }
	banned := func(f *why.Facts) { f.IsBanned = func(user string, _ int64) bool { return user == "bob" } }
	stolen := closed(pump, minute, records.Disconnected)
	expired := func(f *why.Facts) { f.Stored = f.Stored[2:] }
	for name, test := range map[string]struct {
		records   tabs
		positions saved
		change    func(*why.Facts)
		outcome   why.Outcome
		want      []string
	}{
		"suspended app": {tabs{phone}, saved{position("bob", "phone", m0)}, nil, why.Delivered, []string{`Sent to user "bob", but not acknowledged.`, "all=sent; bob/=sent bob/phone=sent", "reached the client's machine"}},
		"acknowledged":  {tabs{phone}, saved{position("bob", "phone", m1)}, nil, why.Delivered, []string{`Acknowledged by user "bob".`, "all=acknowledged;", `acknowledged it on the device "phone"`}},
		"read, with a device behind": {
			tabs{phone},
			saved{position("bob", "", m2), position("bob", "laptop", m0), position("bob", "phone", m1)},
			nil, why.Delivered,
			[]string{`Read by user "bob".`, `The device "laptop" has not acknowledged it.`, "all=read; bob/=read bob/laptop=waiting bob/phone=acknowledged", "marked the messages up to"},
		},
		"unconfirmed bytes":    {tabs{proxied}, saved{position("bob", "phone", m2)}, nil, why.Delivered, []string{"bob/phone=acknowledged"}},
		"killed node":          {tabs{killed}, saved{position("bob", "phone", m1)}, nil, why.Delivered, nil},
		"killed node, no ack":  {tabs{killed}, saved{position("bob", "phone", m0)}, nil, why.Unconfirmed, []string{"bob/phone=unknown"}},
		"no records, reached":  {nil, saved{position("bob", "phone", m2)}, noRecords, why.Delivered, []string{`Acknowledged by user "bob"`}},
		"no records, behind":   {nil, saved{position("bob", "phone", m0)}, noRecords, why.Waiting, []string{`Not acknowledged by user "bob". A device gets`, "all=; bob/=waiting"}},
		"no records, new":      {nil, saved{{User: "bob", Device: "phone"}}, noRecords, why.Waiting, nil},
		"expired, exact":       {nil, saved{position("bob", "phone", m1)}, expired, why.Delivered, nil},
		"expired, passed":      {nil, saved{position("bob", "phone", m2)}, expired, why.Unknown, []string{"bob/phone=unknown"}},
		"expired, behind":      {nil, saved{position("bob", "phone", m0)}, expired, why.Gone, []string{"bob/phone=missed"}},
		"expired after a send": {tabs{proxied}, saved{position("bob", "phone", m2)}, expired, why.Delivered, nil},
		"default, passed":      {nil, saved{position("bob", "default", m2)}, nil, why.Unknown, nil},
		"default, reloaded": {
			tabs{closed(tab("bob", -hour, m0), -time.Second, "peer_closed"), tab("bob", time.Second, m2)}, saved{position("bob", "default", m2)}, nil, why.Waiting, nil,
		},
		"left long ago": {
			tabs{closed(tab("carol", -2*hour, m0), -hour/2, "peer_closed"), phone},
			saved{position("bob", "phone", m1), position("carol", "tablet", m0)},
			nil, why.Waiting,
			[]string{`Received by 1 of 2 users. Not received by user "carol" (offline).`, "1 recipient has acknowledged it.", "carol/=waiting carol/tablet=waiting bob/="},
		},
		"in a key that is read":  {nil, saved{position("ada", "", m0), handled}, nil, why.Delivered, []string{"but not marked as read"}},
		"a user over TCP":        {tabs{pump}, saved{position("bob", "main", m0)}, nil, why.Delivered, []string{"bob/=sent bob/main=sent"}},
		"lacking before sent":    {tabs{pump}, saved{position("bob", "main", m0), position("eve", "main", m0)}, nil, why.Waiting, []string{"all=; eve/=waiting"}},
		"without a position":     {tabs{stolen}, saved{handled}, nil, why.Delivered, []string{`No receipt has come from user "bob".`, "all=sent;"}},
		"banned":                 {tabs{stolen}, saved{handled, position("bob", "main", m0)}, banned, why.Delivered, []string{"all=sent;"}},
		"banned and removed":     {tabs{stolen}, saved{handled}, banned, why.Delivered, []string{"Not counted: 1 user whose", "all=acknowledged;"}},
		"one may have skipped":   {nil, saved{handled, position("bob", "main", m2)}, expired, why.Unknown, []string{"1 of 2 users. Not confirmed for", "all=;"}},
		"first command expired":  {nil, saved{handled, position("bob", "main", 0)}, expired, why.Gone, []string{"1 of 2 users"}},
		"returned, then expired": {tabs{returned}, saved{position("bob", "main", m2)}, expired, why.Unknown, []string{"Not confirmed for", "bob/=unknown"}},
		"joined after expiry":    {tabs{tab("bob", minute, m2)}, saved{handled, position("bob", "main", m2)}, expired, why.Delivered, []string{"may have joined", "all=;"}},
		"enrolled, never came":   {nil, saved{handled, position("bob", "", 0)}, nil, why.Waiting, []string{"1 of 2 users"}},
		"enrolled after a send":  {tabs{pump}, saved{enrolled}, nil, why.Delivered, []string{"all=sent;"}},
		"the sender is behind":   {nil, saved{position("bob", "phone", m1), position("carol", "tablet", m0)}, func(f *why.Facts) { f.Stored[1].Sender = "carol" }, why.Delivered, nil},
		"one user":               {nil, saved{position("bob", "phone", m1), position("carol", "tablet", m0)}, func(f *why.Facts) { f.User = "bob" }, why.Delivered, nil},
		"a token":                {tabs{anonymous}, saved{tokenPosition}, nil, why.Delivered, []string{"Acknowledged by 198.51.100.23", " /phone=acknowledged"}},
		"a token over TCP":       {tabs{unnamed}, saved{tokenPosition}, nil, why.Delivered, []string{"Acknowledged by 198.51.100.23", "all=acknowledged;"}},
		"a shared token":         {tabs{unnamed, anonymous}, saved{tokenPosition}, nil, why.Delivered, []string{"both clients", "all=sent;"}},
		"a token, no records":    {nil, saved{tokenPosition}, noRecords, why.Delivered, []string{"the token 0000000700000001"}},

		"gap, new device":       {tabs{tablet}, saved{atGap}, expired, why.Unknown, []string{"may have been gone", "all=; bob/=unknown bob/tablet=unknown", "started after this message"}},
		"gap, returning device": {tabs{tabletLeft, tablet}, saved{atGap}, expired, why.Gone, []string{"all=; bob/=missed bob/tablet=missed"}},
		"gap, second device":    {tabs{phone, tablet}, saved{phoneBehind, atGap}, expired, why.Delivered, []string{"all=sent;", "bob/tablet=unknown"}},
		"gap, lost on another":  {tabs{proxied, tablet}, saved{phoneBehind, atGap}, expired, why.Unconfirmed, []string{"all=sent;"}},
		"gap, new user":         {tabs{tablet}, saved{handled, atGap}, expired, why.Delivered, []string{`Acknowledged by user "ada".`}},
		"no gap, still stored":  {tabs{tablet}, saved{atGap}, nil, why.Delivered, []string{"all=acknowledged;"}},
		"no gap, older receipt": {tabs{tabletLater}, saved{atGap}, expired, why.Delivered, []string{"all=acknowledged;"}},
		"gap, sent before":      {tabs{onDevice(phone, "tablet"), tablet}, saved{atGap}, expired, why.Delivered, []string{"may have skipped", "all=; bob/=unknown"}},
		"gap, no records":       {nil, saved{atGap}, func(f *why.Facts) { expired(f); noRecords(f) }, why.Unknown, []string{"bob/tablet=unknown"}},
		"filtered":              {tabs{filtered}, saved{position("bob", "phone", m2)}, nil, why.Unknown, []string{"all=; bob/=unknown"}},
		"no gap, TCP":           {tabs{tabletOnTCP}, saved{atGap}, expired, why.Delivered, []string{"all=acknowledged;"}},
	} {
		f := why.Facts{Now: afterNoon(hour), Stored: storedMessages(m0, m1, m2), Last: m2, Records: test.records, Positions: test.positions}
		if test.change != nil {
			test.change(&f)
		}
		a := f.Explain(m1)
		if a.Outcome != test.outcome {
			t.Errorf("%s: the outcome is %s, want %s:\n%s", name, a.Outcome, test.outcome, describe(a))
		}
		for _, want := range test.want {
			if !strings.Contains(describe(a), want) {
				t.Errorf("%s: the answer lacks %q:\n%s", name, want, describe(a))
			}
		}
		// A position must not prove a message that was never pushed.
		if a := f.Explain(m2 - 1); a.Outcome == why.Delivered || len(a.Receipts) > 0 {
			t.Errorf("%s: an invented ID is explained as\n%s", name, describe(a))
		}
	}
}

func TestExplainNotifications(t *testing.T) {
	t.Parallel()
	sent := func(state why.NotificationState, via string, status int) []why.Notification {
		return []why.Notification{{First: m1, Last: m1, State: state, Via: via, Receiver: "push.example", Users: []string{"bob"}, Status: status, Error: "timeout"}}
	}
	for name, test := range map[string]struct {
		position      int64
		user          string
		notifications []why.Notification
		want          string // empty if the answer must have no notification
	}{
		"due":            {position: m0, want: "A notification is due in 20 s, unless"},
		"acknowledged":   {position: m1},
		"accepted":       {notifications: sent(why.Accepted, why.ViaWebhook, 204), want: `for user "bob" was sent to the webhook, which accepted it with status 204.`},
		"refused":        {notifications: sent(why.Failed, why.ViaWebPush, 410), want: "because push.example answered with status 410."},
		"no answer":      {notifications: sent(why.Failed, why.ViaWebhook, 0), want: "could not be sent to the webhook: timeout."},
		"of other users": {notifications: append(sent(why.Accepted, why.ViaWebhook, 200), why.Notification{First: m2, Last: m2}), user: "carol"},
	} {
		f := why.Facts{
			Now: afterNoon(10 * time.Second), Stored: storedMessages(m0, m1), Last: m1, User: test.user, Notifications: test.notifications,
			Positions: []why.Position{position("bob", "phone", test.position), position("carol", "phone", m1)},
			Deadlines: map[int64]time.Time{m1: afterNoon(30 * time.Second)},
		}
		if a := f.Explain(m1); !strings.Contains(a.Text, test.want) || len(a.Notifications) != min(1, len(test.want)) {
			t.Errorf("%s: the notifications are %+v, want %q:\n%s", name, a.Notifications, test.want, a.Text)
		}
	}
}

func TestExplainNotificationsOfOtherMessages(t *testing.T) {
	t.Parallel()
	type sent = []why.Notification
	wake := func(first, last int64, users ...string) why.Notification {
		return why.Notification{First: first, Last: last, State: why.Accepted, Via: why.ViaWebhook, Users: users}
	}
	earlier, later := "about the earlier message "+message.FormatID(m0), "about the later message "+message.FormatID(m2)
	for name, test := range map[string]struct {
		notifications sent
		want          string // empty if the answer must have no notification
	}{
		"earlier":         {sent{wake(m0, m1, "bob")}, `for user "bob" ` + earlier + ", which covers this one, was sent"},
		"ended before":    {sent{wake(m0, m0, "bob")}, ""},
		"later":           {sent{wake(m2, m2, "bob", "carol"), wake(m2+4, m2+4, "bob")}, `for user "bob" ` + later},
		"its own":         {sent{wake(m1, m1, "bob"), wake(m2, m2, "bob")}, `for user "bob" was sent`},
		"acknowledged":    {sent{wake(m2, m2, "carol")}, ""},
		"only its sender": {sent{wake(m0, m1, "dave"), wake(m2, m2, "dave")}, ""},
	} {
		f := why.Facts{
			Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1, m2), Last: m2, Notifications: test.notifications,
			Positions: []why.Position{position("bob", "phone", 0), position("carol", "phone", m1)},
		}
		f.Stored[1].Sender = "dave"
		if a := f.Explain(m1); !strings.Contains(a.Text, test.want) || len(a.Notifications) != min(1, len(test.want)) {
			t.Errorf("%s: the notifications are %+v, want %q:\n%s", name, a.Notifications, test.want, a.Text)
		}
	}
}

func TestExplainListsEachDevice(t *testing.T) {
	t.Parallel()
	f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m1), Last: m1}
	for _, device := range []string{"a", "b", "c"} {
		f.Records = append(f.Records, onDevice(tab("bob", -time.Minute, m1), device))
		f.Positions = append(f.Positions, position("bob", device, m1))
	}
	if got := describe(f.Explain(m1)); strings.Count(got, "; sent at an unrecorded time") != 3 {
		t.Errorf("the answer does not have one line for each of 3 devices:\n%s", got)
	}
}

func TestExplainMessageWhoseIDIsAheadOfTheClock(t *testing.T) {
	t.Parallel()
	pushed, p := message.IDTime(m1), position("bob", "phone", m1)
	p.Time = pushed.Add(-time.Second)
	stored := []why.Message{{ID: m1, Expires: pushed.Add(7*24*time.Hour - 2*time.Second)}}
	f := why.Facts{Now: afterNoon(time.Hour), Stored: stored, Last: m1, Positions: []why.Position{p}}
	a := f.Explain(m1)
	if !strings.Contains(describe(a), "stored for 7 days") {
		t.Errorf("the answer lacks the lifetime of 7 days:\n%s", describe(a))
	}
	for _, r := range a.Receipts {
		if !r.Time.Equal(pushed) {
			t.Errorf("the time of the receipt %+v is not that of the push, %v", r, pushed)
		}
	}
}
