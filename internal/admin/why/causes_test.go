package why_test

import (
	"net/netip"
	"slices"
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
		"a key that stores nothing names its setting": {func(f *why.Facts) {
			f.Stored, f.Last, f.Policy.IsUnstored = nil, 0, true
			f.Records = []records.Record{refusalOf("", -time.Second, records.TokenSignature)}
		}, why.NotStored, "raise default_expire", "expire above 0"},
		"an unknown key may be misspelled": {func(f *why.Facts) { f.Stored, f.Last = nil, 0 }, why.NeverPushed, "Check the key and the ID.", ""},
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

// TestAnswerSaysOnlyWhatTheFactsShow explains m1. Most cases are close to another, whose answer
// would mislead the operator.
func TestAnswerSaysOnlyWhatTheFactsShow(t *testing.T) {
	t.Parallel()
	const hour, minute, second = time.Hour, time.Minute, time.Second
	type tabs = []records.Record
	with := func(r records.Record, change func(*records.Record)) records.Record {
		change(&r)
		return r
	}
	left := func(user, reason string) records.Record { return closed(tab(user, -hour, m0), -second, reason) }
	resumed := func(began time.Duration, sent int64) records.Record {
		return with(tab("bob", began, sent), func(r *records.Record) { r.After = m0 })
	}
	unacknowledged := func(r *records.Record) { r.Unacknowledged = 100 }
	skipped := func(r *records.Record) { r.Skipped = true }
	alice, bob, stalled := tab("alice", -hour, m1), tab("bob", -hour, m1), tab("bob", -hour, m0)
	lost, slow := with(closed(bob, 30*second, "failed"), unacknowledged), closed(stalled, second, "slow")
	proxied := with(lost, func(r *records.Record) { r.Proxied = true })
	refused := refusalOf("bob", minute, records.TokenExpired)
	kicked := with(left("", "kicked"), func(r *records.Record) {
		r.Token, r.Device, r.ClosedBy = 0, "phone", &records.AdminClose{By: "ops", Reason: "spam"}
	})
	revoked := with(kicked, func(r *records.Record) { r.ClosedBy = &records.AdminClose{By: "ops", IsRevoked: true} })
	offline, anonymous := left("bob", "failed"), left("", "failed")
	killed := func(user string, before time.Duration) records.Record {
		return with(tab(user, -hour, 0), func(r *records.Record) { r.Open, r.KilledBefore = false, afterNoon(before) })
	}
	back := func(user string, token uint32, after, sent int64) records.Record {
		return with(tab(user, minute, sent), func(r *records.Record) { r.Token, r.After = token, after })
	}

	expired := func(f *why.Facts) { f.Stored = nil }
	onlyBob := func(f *why.Facts) { f.User = "bob" }
	cache := func(f *why.Facts) { f.Policy.IsCache = true }
	newerCache := func(f *why.Facts) { f.Policy.IsCache, f.Stored, f.Last = true, storedMessages(m0, m1, m2), m2 }
	unstored := func(f *why.Facts) { f.Stored, f.Last, f.Policy.IsUnstored = nil, 0, true }
	neverStored := func(f *why.Facts) { f.Stored, f.Last = f.Stored[:1], m0 }
	emptied := func(f *why.Facts) { f.Stored, f.Last, f.CompleteAfter = nil, 0, m2 }
	nodeLeft := func(f *why.Facts) { f.Departures = []why.Departure{{Node: "n2", Time: afterNoon(second)}} }
	bobIsBehind := func(f *why.Facts) { f.Positions = []why.Position{position("bob", "phone", m0)} }
	aliceConfirmed := func(f *why.Facts) { f.Positions = []why.Position{position("alice", "phone", m1)} }

	for name, test := range map[string]struct {
		tabs     tabs
		reads    []records.Read
		change   func(*why.Facts)
		outcome  why.Outcome
		want     string
		unwanted string
	}{
		"not reading":         {tabs: tabs{stalled}, outcome: why.Waiting, want: "is connected, but has not yet read"},
		"not yet subscribed":  {tabs: tabs{with(stalled, func(r *records.Record) { r.After = records.AfterUnknown })}, outcome: why.Unknown, want: "perhaps had not subscribed yet"},
		"too slow, then back": {tabs: tabs{slow, resumed(minute, m1)}, outcome: why.Late, want: "The client was connected, but"},
		"unsubscribed, then back": {
			tabs: tabs{left("bob", records.Unsubscribed), resumed(minute, m1)}, outcome: why.Late, want: "The client had unsubscribed.",
		},
		"the system reports no acknowledgements": {
			tabs: tabs{with(bob, func(r *records.Record) { r.Unacknowledged = -1 })}, outcome: why.Unconfirmed, want: "operating system does not report",
		},
		"the proxy has not acknowledged":       {tabs: tabs{proxied}, outcome: why.Unconfirmed, want: "Sent, but never acknowledged"},
		"the proxy of one user has not":        {tabs: tabs{alice, proxied}, outcome: why.Unconfirmed, want: "(sent, never acknowledged)"},
		"sent, although it seems to end early": {tabs: tabs{alice, closed(lost, -second, records.Unsubscribed)}, outcome: why.Unconfirmed},
		"closed without a reason":              {tabs: tabs{left("bob", "")}, outcome: why.Waiting, want: "ago: for an unknown reason."},
		"disconnected with a reason":           {tabs: tabs{kicked}, outcome: why.Waiting, want: `ago: disconnected by "ops", reason: "spam".`},
		"a disconnected user is not counted":   {tabs: tabs{alice, left("bob", "kicked")}, outcome: why.Delivered, want: "Not counted: 1 user"},
		"the older tab is still open": {
			tabs: tabs{stalled, closed(tab("bob", -minute, 0), -second, "peer_closed")}, outcome: why.Waiting, want: "is connected, but has not yet read",
		},
		"the newer tab is still open": {tabs: tabs{offline, tab("bob", -minute, 0)}, outcome: why.Waiting, want: "is connected, but has not yet read"},
		"the older tab has ended last": {
			tabs: tabs{left("bob", "heartbeat_timeout"), closed(tab("bob", -minute, 0), -30*second, "peer_closed")}, outcome: why.Waiting, want: "ago: no heartbeat came",
		},
		"a further client has patterns": {
			tabs: tabs{alice, with(stalled, func(r *records.Record) { r.IsKeyUncertain = true })}, outcome: why.Delivered, want: "is not known, because that client subscribes to patterns",
		},

		"revoked":             {tabs: tabs{revoked}, outcome: why.Waiting, want: `ago: its token was revoked by "ops".`},
		"one user is offline": {tabs: tabs{offline}, change: onlyBob, outcome: why.Waiting, want: "This user has no subscription."},
		"confirmed through a proxy": {
			tabs: tabs{with(proxied, func(r *records.Record) { r.Confirmed = m1 })}, outcome: why.Delivered, unwanted: "as far as the node can tell",
		},
		"the program of one user has stopped": {tabs: tabs{alice, closed(bob, second, "failed")}, outcome: why.Unconfirmed, want: "(sent, never acknowledged)"},
		"a later user has missed nothing":     {tabs: tabs{tab("alice", second/2, m1), tab("bob", minute, 0)}, outcome: why.Delivered},

		"a user returns after long":       {tabs: tabs{offline, resumed(10*minute+30*second, m1)}, outcome: why.Late, want: "10 min late. The client was offline."},
		"a user returns with a new token": {tabs: tabs{offline, back("bob", 7, records.AfterAll, m1)}, outcome: why.Late, unwanted: "different client"},
		"a client returns with its token": {tabs: tabs{anonymous, back("", anonymous.Token, records.AfterAll, m1)}, outcome: why.Late, unwanted: "different client"},
		"a new client asks for all":       {tabs: tabs{back("", 0, records.AfterAll, m1)}, outcome: why.Late, want: "The client was offline.", unwanted: "different client"},
		"one user subscribes again": {
			tabs: tabs{alice, left("bob", records.Unsubscribed), resumed(minute, m1)}, outcome: why.Late, want: `The last one, user "bob"`,
		},
		"lost behind a proxy, then back": {
			tabs: tabs{with(proxied, func(r *records.Record) { r.Unacknowledged = 0 }), resumed(minute, m1)}, outcome: why.Late, want: "had lost its network",
		},
		"the program has stopped, then is back": {
			tabs: tabs{closed(bob, second, "failed"), resumed(2*hour+second, m1)}, change: func(f *why.Facts) { f.Now = afterNoon(3 * hour) },
			outcome: why.Late, want: "2 h late. It was sent on an earlier connection, but the client's program had stopped.", unwanted: "may also have arrived",
		},
		"two users are late": {
			tabs:    tabs{offline, closed(tab("carol", -minute, m0), -second, "failed"), back("carol", 7, m0, m1), resumed(2*minute, m1)},
			outcome: why.Late, want: `The last one, user "bob"`,
		},
		"lost twice":                                                 {tabs: tabs{lost, with(resumed(minute, m1), unacknowledged)}, outcome: why.Unconfirmed, want: "had lost its network. It is sent again"},
		"lost, then back with a later ID":                            {tabs: tabs{lost, back("bob", 7, m2, 0)}, outcome: why.Unconfirmed, want: "sent the ID of a later message"},
		"lost, then back after a gap":                                {tabs: tabs{lost, back("bob", 7, m2, 0)}, change: expired, outcome: why.Unconfirmed, want: "may have been gone"},
		"one user is lost, then reloads":                             {tabs: tabs{alice, lost, tab("bob", minute, 0)}, outcome: why.Unconfirmed, want: "(sent, never acknowledged)"},
		"lost, then back with an ID that another node may have sent": {tabs: tabs{lost, back("bob", 7, m1, 0)}, change: nodeLeft, outcome: why.Unconfirmed},

		"killed before the push": {tabs: tabs{killed("bob", -second)}, outcome: why.Waiting, want: "has not returned since n1 was killed"},
		"killed, then back":      {tabs: tabs{killed("bob", second), resumed(minute, m1)}, outcome: why.Late, want: "but its node was killed"},
		"killed, then back without a user": {
			tabs: tabs{killed("", -second), back("", anonymous.Token, records.AfterNothing, 0)}, outcome: why.Waiting, unwanted: "the user",
		},
		"killed, then lost": {
			tabs: tabs{killed("bob", second), closed(resumed(minute, m1), 2*minute, "failed")}, outcome: why.Unconfirmed, want: "n1, which was killed",
		},

		"expired, then back":            {tabs: tabs{offline, resumed(minute, 0)}, change: expired, outcome: why.Gone, want: "returned 1 min after", unwanted: "does not know"},
		"expired, and one user is back": {tabs: tabs{alice, offline, resumed(minute, 0)}, change: expired, outcome: why.Gone, want: "(no longer stored when"},
		"expired, then refused":         {tabs: tabs{offline, refused}, change: expired, outcome: why.Gone, want: "When the client returned, it was refused"},
		"expired after a disconnect":    {tabs: tabs{slow}, change: expired, outcome: why.Gone, unwanted: "before the push"},
		"expired after two subscriptions": {
			tabs: tabs{closed(stalled, -minute, "slow"), closed(tab("bob", -30*second, 0), -second, "failed")}, change: expired,
			outcome: why.Gone, want: "before the push: the network broke",
		},
		"expired, and records are cut off": {
			tabs: tabs{alice, offline}, change: func(f *why.Facts) { expired(f); f.HasMoreRecords = true }, outcome: why.Unknown, want: "(offline)",
		},
		"expired, and others were deleted": {
			change: func(f *why.Facts) {
				expired(f)
				f.Deletions = []why.Deletion{{Time: afterNoon(minute), IDs: []int64{m0}}}
			},
			outcome: why.Gone, want: "It has expired.",
		},
		"deleted with all others": {
			change:  func(f *why.Facts) { expired(f); f.Deletions = []why.Deletion{{Time: afterNoon(minute), By: "ops"}} },
			outcome: why.Gone, want: `deleted by "ops"`,
		},

		"a client is refused": {tabs: tabs{refusalOf("", minute, records.TokenMissing)}, outcome: why.Waiting, want: "No client could subscribe"},
		"the user is refused": {tabs: tabs{refused}, change: onlyBob, outcome: why.Waiting, want: `User "bob" could not subscribe`},
		"another spelling of the user is refused": {
			tabs: tabs{refusalOf("Bob", minute, records.OtherOwner)}, change: func(f *why.Facts) { f.User, f.Owner = "bob", "bob" },
			outcome: why.Waiting, want: `No client could subscribe to this key: 1 attempt was refused, the last one because it came from user "Bob"`,
		},
		"lost, then refused":                {tabs: tabs{lost, refused}, outcome: why.Unconfirmed, want: "When the client returned, it was refused: its token had expired."},
		"one user is lost, then refused":    {tabs: tabs{alice, lost, refused}, outcome: why.Unconfirmed, want: "(sent, never acknowledged)"},
		"one user is connected and refused": {tabs: tabs{alice, stalled, refused}, outcome: why.Waiting, want: "(connected, but does not read)"},
		"one user filters, then is refused": {
			tabs: tabs{alice, with(lost, func(r *records.Record) { r.HasFilter = true }), refused}, outcome: why.Unknown, want: "(the records do not say)",
		},
		"refused at the user's address": {
			tabs: tabs{left("bob", "failed"), refusalOf("", minute, records.TokenSignature)}, change: func(f *why.Facts) { f.User = "bob" },
			outcome: why.Waiting, want: "it was refused, because",
		},
		"refused at another address": {
			tabs:   tabs{left("bob", "failed"), with(refusalOf("", minute, records.TokenSignature), func(r *records.Record) { r.Address = netip.AddrPort{} })},
			change: func(f *why.Facts) { f.User = "bob" }, outcome: why.Waiting, unwanted: "refused",
		},
		"a refused client gets no binary payload": {
			tabs: tabs{with(refused, func(r *records.Record) { r.Protocol = "centrifuge" })}, change: func(f *why.Facts) { f.Stored[1].IsBinary = true },
			outcome: why.Waiting, unwanted: "UTF-8",
		},

		"a read without a user or connection": {reads: readAt("", minute, m0, m1), outcome: why.Waiting, want: "No client has subscribed"},
		"a read just after the push":          {reads: readAt("bob", second/2, m0, m1), outcome: why.Delivered, want: "read the message from the history"},
		"a read, and an unrelated refusal": {
			tabs: tabs{refusalOf("", -second, records.TokenMissing)}, reads: readAt("bob", minute, m0, m1),
			change: func(f *why.Facts) { f.Records[0].IsKeyUncertain = true }, outcome: why.Late, unwanted: "possible cause",
		},
		"a read has no unstored message": {tabs: tabs{alice, stalled}, reads: readAt("bob", minute, m0, m2), change: neverStored, outcome: why.Unknown, want: "1 of 2 users"},
		"a read with a slow clock":       {tabs: tabs{bob}, reads: readAt("bob", -second, m0, m1), outcome: why.Delivered, unwanted: "from the history"},
		"a read on the client's connection": {
			tabs: tabs{with(tab("", minute, 0), func(r *records.Record) { r.Address = netip.AddrPort{} })}, reads: readAt("", minute, m0, m1),
			outcome: why.Late, want: "It read the message from the history.", unwanted: "different client",
		},
		"a read that stops before the message": {
			tabs: tabs{alice, closed(stalled, -hour/2, "peer_closed"), tab("bob", hour/2, 0)}, reads: readAt("bob", hour/2, m0, m0), outcome: why.Waiting,
		},

		"cache, newest message":          {tabs: tabs{resumed(10*second, m2)}, change: newerCache, outcome: why.Delivered, want: "newest message of the cache"},
		"cache, connected all the time":  {tabs: tabs{bob}, change: cache, outcome: why.Delivered, want: "The client was connected"},
		"cache, replaced":                {tabs: tabs{with(tab("bob", -hour, m2), skipped)}, change: newerCache, outcome: why.Delivered, want: "Replaced by a newer message"},
		"cache, only older ones skipped": {tabs: tabs{with(bob, skipped)}, change: cache, outcome: why.Delivered, unwanted: "Replaced"},
		"cache, newer one unconfirmed":   {tabs: tabs{with(tab("bob", 2*minute, m2), unacknowledged)}, change: newerCache, outcome: why.Waiting},
		"cache, nothing sent yet":        {tabs: tabs{resumed(10*second, 0)}, change: cache, outcome: why.Waiting, want: "is connected, but"},
		"cache, lost and back":           {tabs: tabs{lost, resumed(minute, m1)}, change: cache, outcome: why.Late},
		"cache, too slow and back":       {tabs: tabs{slow, resumed(minute, m1)}, change: cache, outcome: why.Late},

		"unstored, after a client has left":           {tabs: tabs{alice, left("", "failed")}, change: unstored, outcome: why.Delivered, want: "Not counted: 1 client"},
		"unstored by its push, after a user has left": {tabs: tabs{alice, offline}, change: neverStored, outcome: why.Delivered, want: "Not counted: 1 user"},
		"unstored, after the last one that was sent":  {tabs: tabs{stalled}, change: unstored, outcome: why.NotStored, want: "No such message was stored"},
		"unstored by default, but perhaps stored": {
			tabs: tabs{tab("bob", -hour, m2)}, change: func(f *why.Facts) { unstored(f); f.Last = m2 }, outcome: why.Unknown, want: `If it was pushed, it was sent to user "bob"`,
		},
		"never stored, and the user is refused":  {tabs: tabs{offline, refused}, change: neverStored, outcome: why.NotStored, want: "When the client returned, it was refused"},
		"never stored, and no client is known":   {change: neverStored, outcome: why.NotStored, unwanted: "No client has subscribed"},
		"never stored, and a later one was sent": {tabs: tabs{tab("bob", -hour, m2)}, change: neverStored, outcome: why.Unknown, want: `it was sent to user "bob"`},
		"never stored, and the start of a subscription is unknown": {
			tabs: tabs{offline, back("bob", 7, records.AfterUnknown, m2)}, change: neverStored, outcome: why.Unknown, want: "a client may have got it", unwanted: "had ended",
		},
		"unstored, before the subscription": {
			tabs: tabs{with(tab("bob", second, m2), func(r *records.Record) { r.From = m1 + 1 })}, change: unstored, outcome: why.NotStored, want: "No such message was stored",
		},
		"unstored, and found in another key": {
			tabs: tabs{tab("bob", -hour, m2)}, change: func(f *why.Facts) { unstored(f); f.SimilarKeys, f.InSimilarKey = []string{"other"}, true }, outcome: why.NeverPushed,
		},
		"unstored, so the store has not lost it": {change: func(f *why.Facts) { unstored(f); emptied(f) }, outcome: why.NeverPushed},
		"a client's own ID proves no push": {
			tabs: tabs{with(bob, func(r *records.Record) { r.After = m1 })}, change: neverStored, outcome: why.NotStored, want: "No such message was stored",
		},
		"a deletion of all messages proves no push": {
			change: func(f *why.Facts) { neverStored(f); f.Deletions = []why.Deletion{{Time: afterNoon(minute)}} }, outcome: why.NotStored,
		},
		"a large deletion before the push": {
			change: func(f *why.Facts) {
				f.Stored, f.Deletions = nil, []why.Deletion{{Time: afterNoon(-minute), MayHaveMore: true}}
			}, outcome: why.Gone, want: "It has expired.",
		},
		"a recorded loss": {
			change: func(f *why.Facts) { emptied(f); f.LostUpTo, f.LossCause = m2, "a failover" }, outcome: why.Gone, want: "within about 1 min of the push: a failover.",
		},
		"a loss, and a slow clock": {change: func(f *why.Facts) { emptied(f); f.Now = afterNoon(-minute) }, outcome: why.Gone, want: "may have lost it"},

		"a silent node may have deleted it":        {change: func(f *why.Facts) { f.Stored, f.Missing = nil, []string{"n3"} }, outcome: why.Unknown, want: "has expired, or was deleted"},
		"a silent node may know the key":           {change: func(f *why.Facts) { f.Stored, f.Last, f.Missing = nil, 0, []string{"n3"} }, outcome: why.Unknown, want: "n3 did not answer"},
		"another instance has ended before":        {change: func(f *why.Facts) { f.WasShared = afterNoon(-minute).After }, outcome: why.Waiting},
		"a node has left, and it was sent":         {tabs: tabs{lost}, change: nodeLeft, outcome: why.Unconfirmed, want: "n2 has left"},
		"records are cut off, and a user lacks it": {tabs: tabs{alice, stalled}, change: func(f *why.Facts) { f.HasMoreRecords = true }, outcome: why.Waiting},
		"records begin later, and it was sent":     {tabs: tabs{lost}, change: func(f *why.Facts) { f.Since = afterNoon(10 * second) }, outcome: why.Unconfirmed},
		"records are cut off, and a user is late": {
			tabs: tabs{alice, offline, resumed(minute, m1)}, change: func(f *why.Facts) { f.HasMoreRecords = true }, outcome: why.Unknown, want: "too many connections",
		},
		"a node has left, and it came late": {tabs: tabs{resumed(minute, m1)}, change: nodeLeft, outcome: why.Late, want: "so deliveries from there are not known"},
		"a node has left, and one of two positions is behind": {
			change: func(f *why.Facts) {
				nodeLeft(f)
				f.Positions = []why.Position{position("bob", "phone", m0), position("alice", "phone", m1)}
			}, outcome: why.Waiting,
		},
		"a node has left, and no client is known": {change: nodeLeft, outcome: why.Unknown, want: "on the remaining nodes"},
		"a node has left, and a user filters": {
			tabs:    tabs{with(alice, func(r *records.Record) { r.HasFilter = true })},
			change:  func(f *why.Facts) { nodeLeft(f); bobIsBehind(f) },
			outcome: why.Unknown, want: "Not known, because n2 has left",
		},
		"a node has left, and a position is behind": {
			change: func(f *why.Facts) { nodeLeft(f); bobIsBehind(f) }, outcome: why.Waiting, want: "n2 has left",
		},

		"only a position is known": {change: bobIsBehind, outcome: why.Waiting, want: `Not acknowledged by user "bob".`, unwanted: "Not received"},
		"a position says more than an uncertain record": {
			tabs: tabs{alice, with(stalled, func(r *records.Record) { r.After = records.AfterUnknown })}, change: bobIsBehind, outcome: why.Waiting, want: "(no acknowledgement)",
		},
		"a disconnected client can still confirm":         {tabs: tabs{kicked}, change: aliceConfirmed, outcome: why.Waiting},
		"a client that names no device can still confirm": {tabs: tabs{anonymous}, change: aliceConfirmed, outcome: why.Waiting},
		"a device whose position was removed cannot confirm": {
			tabs: tabs{onDevice(anonymous, "phone")}, change: aliceConfirmed, outcome: why.Delivered, want: "Not counted: 1 client whose tokens were revoked",
		},
		"a banned user who is connected can still confirm": {
			tabs: tabs{stalled}, change: func(f *why.Facts) { aliceConfirmed(f); f.IsBanned = func(string, int64) bool { return true } }, outcome: why.Waiting,
		},
		"a user without a ban can still confirm": {
			tabs: tabs{left("bob", "failed")}, change: func(f *why.Facts) { aliceConfirmed(f); f.IsBanned = func(string, int64) bool { return false } }, outcome: why.Waiting,
		},
		"a new token has missed nothing": {
			tabs: tabs{tab("alice", second/2, m1)}, change: func(f *why.Facts) { f.Positions = []why.Position{{Token: 7 << 32, Device: message.DefaultDevice}} }, outcome: why.Delivered,
		},
	} {
		f := why.Facts{Now: afterNoon(hour), Stored: storedMessages(m0, m1), Last: m1, Records: test.tabs, Reads: test.reads}
		slices.Reverse(f.Records)
		if test.change != nil {
			test.change(&f)
		}
		a := f.Explain(m1)
		if a.Outcome != test.outcome || !strings.Contains(a.Text, test.want) || test.unwanted != "" && strings.Contains(a.Text, test.unwanted) {
			t.Errorf("%s: the answer is %s: %s\nwant %s with %q and without %q", name, a.Outcome, a.Text, test.outcome, test.want, test.unwanted)
		}
	}
}
