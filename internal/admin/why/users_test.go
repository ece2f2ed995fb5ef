package why_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// tab returns a connection of user that is still open, and was sent the messages up to sent. Every
// connection has a token of its own, and all have the same address.
func tab(user string, began time.Duration, sent int64) records.Record {
	return newRecord(began, func(r *records.Record) {
		r.User, r.Protocol, r.Sent, r.Token = user, "centrifuge", sent, records.TokenOf(user+began.String())
	})
}

func closed(r records.Record, at time.Duration, reason string) records.Record {
	setEnded(&r, at, reason)
	return r
}

func readAt(user string, at time.Duration, first, last int64) []records.Read {
	return []records.Read{{Node: "n1", User: user, Protocol: "centrifuge", Time: afterNoon(at), First: first, Last: last}}
}

// TestExplainForUsers explains the message m1 of a room in which alice has received everything.
func TestExplainForUsers(t *testing.T) {
	t.Parallel()
	const hour, minute, second = time.Hour, time.Minute, time.Second
	type tabs = []records.Record
	reload := tabs{closed(tab("bob", -hour, m0), -second, "peer_closed"), tab("bob", 2*second, m2)}
	lost := closed(tab("bob", -hour, m1), 30*second, "failed")
	lost.Unacknowledged = 100
	resumed, refused := tab("bob", 2*minute, m2), closed(tab("bob", minute, 0), minute, records.UserRevoked)
	resumed.After, refused.Refused, refused.IsKeyUncertain = m1, 1, true
	unstored := func(f *why.Facts) {
		f.Stored, f.Last, f.Policy = nil, 0, why.Policy{IsUnstored: true, ExpireFrom: `the namespace "typing:"`}
	}
	slow := tab("bob", -hour, m2)
	slow.Skipped = true
	cache := func(f *why.Facts) { f.Policy.IsCache = true }
	onlyBob := func(f *why.Facts) { f.User = "bob" }
	for name, test := range map[string]struct {
		others  tabs
		reads   []records.Read
		change  func(*why.Facts)
		outcome why.Outcome
		want    string
	}{
		"reload after the push":       {others: tabs{closed(tab("bob", -hour, m1), second, "peer_closed"), tab("bob", 2*second, m2)}, outcome: why.Delivered, want: "Delivered to both users."},
		"reload before the push":      {others: tabs{closed(tab("bob", -hour, m0), -2*second, "peer_closed"), tab("bob", -second, m2)}, outcome: why.Delivered, want: "both users"},
		"reload during the push":      {others: reload, outcome: why.Waiting, want: `Received by 1 of 2 users. Not received by user "bob" (returned without asking for it). Make the app call history({limit: N})`},
		"reload and history":          {others: reload, reads: readAt("bob", 3*second, m0, m1), outcome: why.Late, want: `user "bob" read it from the history`},
		"history of other messages":   {others: reload, reads: readAt("bob", 2*minute, m2, m2), outcome: why.Waiting},
		"history of another user":     {others: reload, reads: readAt("carol", 3*second, m0, m1), outcome: why.Waiting, want: "1 of 2 users"},
		"one of two devices is lost":  {others: tabs{lost, tab("bob", -minute, m2)}, outcome: why.Delivered, want: "both users"},
		"the only device is lost":     {others: tabs{lost}, outcome: why.Unconfirmed, want: `user "bob" (sent, never acknowledged)`},
		"resumed with its ID":         {others: tabs{lost, resumed}, outcome: why.Delivered},
		"learned its ID by a reload":  {others: tabs{lost, closed(tab("bob", 40*second, 0), 50*second, "failed"), resumed}, outcome: why.Unconfirmed},
		"joined later":                {others: tabs{tab("bob", second, m2)}, outcome: why.Delivered, want: `Delivered to user "alice".`},
		"left the room":               {others: tabs{closed(tab("bob", -hour, m0), -second, records.Unsubscribed)}, outcome: why.Delivered, want: "Not counted: 1 user"},
		"left and joined again":       {others: tabs{closed(tab("bob", -hour, m0), -second, records.Unsubscribed), tab("bob", hour/2, 0)}, outcome: why.Delivered},
		"removed by the backend":      {others: tabs{closed(tab("bob", -hour, m0), -second, records.Disconnected)}, outcome: why.Delivered},
		"closed the tab":              {others: reload[:1], outcome: why.Delivered, want: "Not counted: 1 user"},
		"may still be reloading":      {others: reload[:1], change: func(f *why.Facts) { f.Now = afterNoon(second) }, outcome: why.Waiting, want: `user "bob" (offline)`},
		"lost the network before":     {others: tabs{closed(tab("bob", -hour, m0), -second, "heartbeat_timeout")}, outcome: why.Waiting},
		"has not scrolled back":       {others: tabs{closed(tab("bob", -hour, m0), -hour/2, "peer_closed"), tab("bob", hour/2, 0)}, reads: readAt("bob", hour/2, m2, m2), outcome: why.Delivered},
		"the sender":                  {others: reload, change: func(f *why.Facts) { f.Stored[1].Sender = "bob" }, outcome: why.Delivered, want: `the sender is user "bob"`},
		"an anonymous client too":     {others: tabs{tab("", -minute, m2)}, outcome: why.Delivered, want: "both recipients"},
		"typing during a reload":      {others: reload, change: unstored, outcome: why.Delivered, want: `the setting expire of the namespace "typing:"`},
		"typing to a lost client":     {others: tabs{lost}, change: unstored, outcome: why.Unconfirmed},
		"cache with a newer message":  {others: tabs{reload[0], tab("bob", 2*minute, m2)}, change: cache, outcome: why.Delivered, want: "this message or a newer one"},
		"cache and a slow client":     {others: tabs{slow}, change: cache, outcome: why.Delivered, want: "this message or a newer one"},
		"cache without any message":   {others: tabs{reload[0], tab("bob", 2*minute, 0)}, change: cache, outcome: why.Waiting},
		"one user who lacks it":       {others: reload, change: onlyBob, outcome: why.Waiting, want: `Not received by user "bob". The client subscribed 2 s after the push`},
		"one user who only reads":     {reads: readAt("bob", minute, m0, m2), change: onlyBob, outcome: why.Late, want: `Delivered to user "bob" 1 min late.`},
		"one user who was never here": {change: onlyBob, outcome: why.Waiting, want: `User "bob" has not subscribed to this key.`},
		"one user who was revoked": {
			others: tabs{closed(tab("bob", -hour, m0), -second, records.Disconnected), refused}, change: onlyBob,
			outcome: why.Waiting, want: "it was refused, because the tokens of its user had been revoked",
		},
		"the limit of a namespace": {
			change: func(f *why.Facts) {
				f.User, f.Stored, f.Full, f.Policy.MaxStoredFrom = "bob", f.Stored[2:], true, `the namespace "chat:"`
			},
			outcome: why.Gone, want: `Raise max_stored of the namespace "chat:".`,
		},
	} {
		f := why.Facts{Now: afterNoon(hour), Stored: storedMessages(m0, m1, m2), Last: m2, Reads: test.reads}
		f.Records = slices.Concat(test.others, tabs{tab("alice", -2*hour, m2)})
		if test.change != nil {
			test.change(&f)
		}
		a := f.Explain(m1)
		all := a.Text + " " + a.Advice
		for _, e := range a.Events {
			all += "\n" + e.Text
		}
		if a.Outcome != test.outcome || !strings.Contains(all, test.want) {
			t.Errorf("%s: the outcome is %s, want %s with %q:\n%s", name, a.Outcome, test.outcome, test.want, all)
		}
	}
}

// A key that stores nothing has no evidence for an ID above all those that were sent.
func TestUnstoredKeyDoesNotDeliverEveryID(t *testing.T) {
	t.Parallel()
	f := why.Facts{Now: afterNoon(time.Hour), Policy: why.Policy{IsUnstored: true}, Records: []records.Record{tab("alice", -time.Hour, m1)}}
	if a := f.Explain(message.IDAt(afterNoon(time.Second))); a.Outcome == why.Delivered {
		t.Errorf("a message that was not sent counts as delivered: %s", a.Text)
	}
}
