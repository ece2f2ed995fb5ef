package why_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

var (
	noon = time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)
	m1   = message.IDAt(noon)
	m0   = message.IDAt(noon.Add(-time.Hour))
	m2   = message.IDAt(noon.Add(time.Minute))
)

func afterNoon(d time.Duration) time.Time { return noon.Add(d) }

func storedMessages(ids ...int64) (all []why.Message) {
	prev := int64(0)
	for _, id := range ids {
		all = append(all, why.Message{ID: id, Prev: prev, Bytes: 100, CompressedBytes: 50, Expires: afterNoon(time.Hour * 24 * 7)})
		prev = id
	}
	return all
}

// newRecord returns the record of a typical open connection, after applying the given function to
// it.
func newRecord(began time.Duration, change func(*records.Record)) records.Record {
	r := records.Record{Node: "n1", Address: netip.MustParseAddrPort("198.51.100.23:51922"), Protocol: "websocket", Began: afterNoon(began), After: records.AfterNothing, Open: true}
	change(&r)
	return r
}

func setEnded(r *records.Record, when time.Duration, reason string) {
	r.Open, r.Ended, r.Reason = false, afterNoon(when), reason
}

// TestExplain checks the outcome, the explanation and the events for many combinations of facts.
func TestExplain(t *testing.T) {
	t.Parallel()
	base := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1), Last: m1, Since: afterNoon(-24 * time.Hour)}
	for name, test := range map[string]struct {
		change  func(f *why.Facts)
		outcome why.Outcome
		want    []string // substrings of the text, the advice or the events
	}{
		"connected and acknowledged": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent = m1 })}
		}, why.Delivered, []string{"Delivered.", "198.51.100.23:51922 was connected (WebSocket, n1); sent at an unrecorded time, acknowledged by the client's machine", "pushed and stored for 7 days"}},
		"subscribed just after the push": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(100*time.Millisecond, func(r *records.Record) { r.After, r.Sent = m0, m1 })}
		}, why.Delivered, []string{"Delivered. The client subscribed just after the push"}},
		"a later message is not acknowledged": {func(f *why.Facts) {
			f.Stored = storedMessages(m0, m1, m2)
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent, r.Unacknowledged = m2, 50 })}
		}, why.Delivered, nil},
		"possibly unacknowledged bytes": {func(f *why.Facts) {
			f.Stored = storedMessages(m0, m1, m2)
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent, r.Unacknowledged = m2, 51 })}
		}, why.Unconfirmed, []string{"has not acknowledged it yet", "not acknowledged: the last 51 B"}},
		"network lost, token refused, returned from another address": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(4*time.Minute+11*time.Second, func(r *records.Record) {
					r.Address, r.Node, r.After, r.Sent = netip.MustParseAddrPort("203.0.113.80:40388"), "n3", m0, m1
				}),
				newRecord(2*time.Minute, func(r *records.Record) {
					r.Address, r.Node, r.Refused, r.Reason, r.Open, r.Ended = netip.MustParseAddrPort("203.0.113.80:40112"), "n2", 1, "token_refused", false, r.Began
				}),
				newRecord(-time.Minute, func(r *records.Record) {
					setEnded(r, 65*time.Second, "heartbeat_timeout")
					r.Sent, r.Unacknowledged = m1, 412
				}),
			}
		}, why.Late, []string{
			"Delivered 4 min 11 s late. It was sent on an earlier connection, but the client had lost its network. When it returned, it was refused", "the last 412 B",
			"198.51.100.23:51922 closed: no heartbeat came", "203.0.113.80:40112 refused (n2)", "203.0.113.80:40388 connected (WebSocket, n3), received it, acknowledged",
		}},
		"offline": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "peer_closed") })}
		}, why.Waiting, []string{"No client is subscribed. The last subscription ended 1 h 1 min ago: the client closed it. The message is kept for 6 days more."}},
		"returned without its last ID": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(time.Minute, func(*records.Record) {}),
				newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "peer_closed") }),
			}
		}, why.Waiting, []string{"without the ID of its last message", "Make the client send"}},
		"refused in the millisecond of the push": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(0, func(r *records.Record) { r.Refused, r.Reason, r.Open, r.Ended = 1, "token_refused", false, r.Began }),
				newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "peer_closed") }),
			}
		}, why.Waiting, []string{"it was refused"}},
		"refused before the push, and never since": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(-30*time.Minute, func(r *records.Record) {
					r.Refused, r.Reason, r.Open, r.Ended = 3, "token_expired", false, r.Began.Add(time.Minute)
				}),
				newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -31*time.Minute, "peer_closed") }),
			}
		}, why.Waiting, []string{"offline for 1 h 31 min: it was refused 3 times, because its token had expired.", "Give the client a new token."}},
		"refused before it was connected for the last time": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -31*time.Minute, "kicked") }),
				newRecord(-2*time.Hour, func(r *records.Record) {
					r.Refused, r.Reason, r.Open, r.Ended = 3, "token_expired", false, r.Began.Add(time.Minute)
				}),
			}
		}, why.Waiting, []string{"The last subscription ended 1 h 31 min ago: disconnected by the backend"}},
		"the client came with the ID of the message, and nothing is known of it before": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(time.Minute, func(r *records.Record) { r.After = m1 })}
		}, why.Unknown, []string{"began 1 min after the push, with the ID of this message"}},
		"the client first came after the push, and then again": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(3*time.Minute, func(r *records.Record) { r.After = m1 }),
				newRecord(time.Minute, func(r *records.Record) { setEnded(r, 2*time.Minute, "peer_closed"); r.From = m1 }),
			}
		}, why.Waiting, []string{"connected for the first time 1 min after the push"}},
		"no subscriber ever": {func(*why.Facts) {}, why.Waiting, []string{"No client has subscribed to this key."}},
		"deleted": {func(f *why.Facts) {
			f.Stored, f.Deletions = nil, []why.Deletion{{Time: afterNoon(time.Minute), By: "shop", IDs: []int64{m1}}}
		}, why.Gone, []string{`It was deleted by "shop" 1 min after the push.`, `deleted by "shop"`}},
		"expired":                       {func(f *why.Facts) { f.Stored = nil }, why.Gone, []string{"It has expired."}},
		"removed by max_stored_per_key": {func(f *why.Facts) { f.Stored = storedMessages(m1, m2)[1:]; f.Last, f.Full = m2, true }, why.Gone, []string{"max_stored_per_key"}},
		"not stored": {func(f *why.Facts) {
			f.Stored, f.Last = storedMessages(m0), m0
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "peer_closed") })}
		}, why.NotStored, []string{"no client was connected", "expire above 0"}},
		"not stored, sent": {func(f *why.Facts) {
			f.Stored, f.Last = storedMessages(m0), m0
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { r.Sent = m1 })}
		}, why.Delivered, []string{"pushed without storing"}},
		"not stored, skipped": {func(f *why.Facts) {
			f.Stored, f.Last = storedMessages(m0), m0
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { r.Sent, r.Skipped = m1, true })}
		}, why.NotStored, []string{"did not read fast enough"}},
		"of another key": {func(f *why.Facts) {
			f.Stored, f.Last, f.SimilarKeys, f.InSimilarKey = nil, 0, []string{"user-42"}, true
		}, why.NeverPushed, []string{`It was pushed to "user-42".`}},
		"lost with its key": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter = nil, 0, m2
		}, why.Gone, []string{"The store may have lost it", "push the message again"}},
		"lost after an earlier message": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter = storedMessages(m0), m2, m2
		}, why.Gone, []string{"The store may have lost it"}},
		"lost after it was sent to one of two clients": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter = nil, 0, m2
			f.Records = []records.Record{tab("alice", -time.Hour, m1), newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "peer_closed") })}
		}, why.Gone, []string{"Received by 1 of 2", "push the message again"}},
		"lost before a consumer group has read it": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter = nil, 0, m2
			f.Groups = []why.Group{{Name: "mailer", Last: m0}}
			f.Records = []records.Record{tab("alice", -time.Hour, m1)}
		}, why.Gone, []string{`or lost by the store, before it was read by consumer group "mailer"`}},
		"deleted by an erasure": {func(f *why.Facts) {
			f.Stored, f.OwnerErasedAt = storedMessages(m1, m2)[1:], afterNoon(time.Minute)
		}, why.Gone, []string{"It was deleted when the user was erased on"}},
		"deleted by an erasure before a loss": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter, f.OwnerErasedAt = nil, 0, m2, afterNoon(time.Minute)
		}, why.Gone, []string{"It was deleted when the user was erased on"}},
		"left by an erasure": {func(f *why.Facts) {
			f.OwnerErasedAt = afterNoon(time.Minute)
		}, why.Waiting, []string{"has not finished, because this message is still stored", "gopush user erase"}},
		"expired before a loss": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter = storedMessages(m1, m2)[1:], m2, m2
		}, why.Gone, []string{"It has expired."}},
		"unknown key, after a loss": {func(f *why.Facts) {
			f.Stored, f.Last, f.CompleteAfter = nil, 0, m0
		}, why.NeverPushed, []string{"Nothing is known about this key"}},
		"unknown key":            {func(f *why.Facts) { f.Stored, f.Last = nil, 0 }, why.NeverPushed, []string{"Nothing is known about this key"}},
		"a node does not answer": {func(f *why.Facts) { f.Missing = []string{"n3"} }, why.Unknown, []string{"n3 did not answer", "Ask again"}},
		"resumed after a deploy": {func(f *why.Facts) {
			f.WasShared = afterNoon(time.Minute).After
			f.Records = []records.Record{newRecord(time.Minute, func(r *records.Record) { r.After, r.Sent = m0, m1 })}
		}, why.Unknown, []string{"another instance ran at that time"}},
		"resumed after the records were lost": {func(f *why.Facts) {
			f.Since = afterNoon(time.Minute)
			f.Records = []records.Record{newRecord(time.Minute, func(r *records.Record) { r.After, r.Sent = m0, m1 })}
		}, why.Late, []string{"may also have arrived earlier"}},
		"older than the records": {func(f *why.Facts) { f.Since = afterNoon(time.Minute) }, why.Unknown, []string{"before the oldest connection record"}},
		"patterns": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { r.IsKeyUncertain = true })}
		}, why.Unknown, []string{"subscribes to patterns"}},
		"its node was killed": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { r.Open, r.KilledBefore = false, afterNoon(time.Minute) })}
		}, why.Unconfirmed, []string{"n1, which was killed"}},
		"its node was killed, and the client returned with the message": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(2*time.Minute, func(r *records.Record) { r.After = m1 }),
				newRecord(-time.Hour, func(r *records.Record) { r.Open, r.KilledBefore = false, afterNoon(time.Minute) }),
			}
		}, why.Delivered, nil},
		"its node was killed, and the client returned to another one before it was started again": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(-5*time.Second, func(r *records.Record) { r.After, r.Node, r.Sent = m0, "n3", m1 }),
				newRecord(-time.Hour, func(r *records.Record) {
					r.Open, r.After, r.AliveAt, r.KilledBefore = false, m0, afterNoon(-12*time.Second), afterNoon(3*time.Second)
				}),
			}
		}, why.Delivered, []string{"Delivered."}},
		"the client came later, to a node whose clock is slow": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Second, func(r *records.Record) { r.From, r.Sent = m1, m2 })}
		}, why.Waiting, []string{"without the ID of its last message"}},
		"the client was there, at a node whose clock is fast": {func(f *why.Facts) {
			f.Stored = storedMessages(m0, m1, m2)
			f.Records = []records.Record{newRecord(100*time.Millisecond, func(r *records.Record) { r.From, r.Sent = m0, m2 })}
		}, why.Delivered, nil},
		"the program was killed before it had read everything": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { setEnded(r, time.Minute, "failed"); r.Sent = m1 })}
		}, why.Unconfirmed, []string{"The client program stopped", "acknowledged by the client's machine"}},
		"the program hung": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { setEnded(r, time.Hour, "heartbeat_timeout"); r.Sent, r.Silent = m1, time.Hour })}
		}, why.Unconfirmed, []string{"The client program stopped"}},
		"the program hung later": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) {
				setEnded(r, time.Hour, "heartbeat_timeout")
				r.Sent, r.Silent = m1, 59*time.Minute
			})}
		}, why.Delivered, nil},
		"a client without a position came from the same address": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(time.Minute, func(r *records.Record) { r.After, r.Sent = records.AfterAll, m1 }),
				newRecord(-time.Hour, func(r *records.Record) { setEnded(r, -time.Minute, "peer_closed") }),
			}
		}, why.Late, []string{"recognized only by its IP address"}},
		"a consumer group has not read it": {func(f *why.Facts) {
			f.Groups = []why.Group{{Name: "mailer", Last: m0, HasRead: true}}
		}, why.Waiting, []string{`Not read yet by consumer group "mailer". The message is kept`}},
		"a consumer group has not acknowledged it": {func(f *why.Facts) {
			f.Groups = []why.Group{{Name: "mailer", Last: m1, HasRead: true, Pending: []message.Pending{{ID: m1, Consumer: "a"}}}, {Name: "later", Last: m1}}
		}, why.Unconfirmed, []string{`not acknowledged with XACK, by consumer group "mailer" (consumer "a").`}},
		"a consumer group has it, or began later": {func(f *why.Facts) {
			f.Groups = []why.Group{{Name: "mailer", Last: m1, HasRead: true}}
		}, why.Unknown, []string{`Acknowledged by consumer group "mailer", unless the group was created after the push.`}},
		"a client has it, and a consumer group": {func(f *why.Facts) {
			f.Groups = []why.Group{{Name: "mailer", Last: m1, HasRead: true}}
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent = m1 })}
		}, why.Delivered, []string{"Delivered.", `Acknowledged by consumer group "mailer"`}},
		"a client has it, and no consumer group": {func(f *why.Facts) {
			f.Groups = []why.Group{{Name: "mailer", Last: m0}}
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent = m1 })}
		}, why.Waiting, []string{"Delivered.", `Not read yet by consumer group "mailer"`}},
		"many clients at the same position, and a program hung": {func(f *why.Facts) {
			for i := range 3 {
				f.Records = append(f.Records, newRecord(-time.Hour+time.Duration(i), func(r *records.Record) {
					r.After, r.Sent = m0, m1
					if i == 1 {
						r.Unacknowledged = 100
					}
				}))
			}
		}, why.Unconfirmed, []string{"Delivery is confirmed for 2 of 3 clients"}},
		"lost, and another client begins at the time of the server": {func(f *why.Facts) {
			f.Records = []records.Record{
				newRecord(time.Minute, func(r *records.Record) {
					r.After, r.Address = m1+4, netip.MustParseAddrPort("203.0.113.80:40388")
				}),
				newRecord(-time.Hour, func(r *records.Record) {
					setEnded(r, time.Second, "failed")
					r.After, r.Sent, r.Unacknowledged = m0, m1, 100
				}),
			}
		}, why.Unconfirmed, nil},
		"a proxy has it": {func(f *why.Facts) {
			f.Now = afterNoon(time.Second)
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent, r.Proxied = m1, true })}
		}, why.Unconfirmed, []string{"The proxy in front of the client has the message"}},
		"a proxy has it for two users who have left": {func(f *why.Facts) {
			for _, user := range []string{"ada", "ben"} {
				r := closed(tab(user, -time.Minute, m1), 3*time.Second, "peer_closed")
				r.Proxied, r.Address = true, netip.MustParseAddrPort("192.0.2.7:0")
				f.Records = append(f.Records, r)
			}
		}, why.Unconfirmed, []string{`Delivery is confirmed for 0 of 2 users. Not confirmed for user "ada" (sent to the proxy`, "at 192.0.2.7 closed"}},
		"a proxy has it for long": {func(f *why.Facts) {
			f.Records = []records.Record{newRecord(-time.Minute, func(r *records.Record) { r.Sent, r.Proxied = m1, true })}
		}, why.Delivered, []string{"as far as the node can tell. The proxy"}},
		"a proxy has it, and the next heartbeat is not due yet": {func(f *why.Facts) {
			f.Now = afterNoon(3 * time.Minute)
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { r.Sent, r.Proxied, r.Silent = m1, true, 4*time.Minute })}
		}, why.Unconfirmed, []string{"next heartbeat"}},
		"a proxy has it, and a heartbeat has followed": {func(f *why.Facts) {
			f.Now = afterNoon(3 * time.Minute)
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) { r.Sent, r.Proxied, r.Silent = m1, true, 2*time.Minute })}
		}, why.Delivered, nil},
		"a proxy has it for a client without heartbeats": {func(f *why.Facts) {
			f.Now = afterNoon(3 * time.Minute)
			f.Records = []records.Record{newRecord(-time.Hour, func(r *records.Record) {
				r.Sent, r.Proxied, r.Silent, r.Protocol = m1, true, time.Hour, "redis"
			})}
		}, why.Delivered, nil},
		"many clients": {func(f *why.Facts) {
			for i := range 5000 {
				f.Records = append(f.Records, newRecord(-time.Minute, func(r *records.Record) {
					r.Address, r.Sent = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i / 250), byte(i % 250)}), 1), m1
					if i%2 == 0 {
						r.Sent, r.Unacknowledged = m1, 100
					}
				}))
			}
		}, why.Unconfirmed, []string{"Delivery is confirmed for 2,500 of 5,000 clients. Not confirmed for 10.0.", "2,497 more"}},
		"many clients, and the last one is offline": {func(f *why.Facts) {
			for i := range 20 {
				f.Records = append(f.Records, newRecord(time.Duration(i-100)*time.Second, func(r *records.Record) {
					r.Address, r.Sent = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 1), m1
					if i == 19 {
						setEnded(r, -time.Second, "peer_closed")
						r.Sent = m0
					}
				}))
			}
		}, why.Waiting, []string{"Received by 19 of 20 clients.", "10.0.0.19:1 closed: the client closed it"}},
	} {
		f := base
		test.change(&f)
		a := f.Explain(m1)
		all := a.Text + " " + a.Advice
		for _, e := range a.Events {
			all += "\n" + e.Text
		}
		if a.Outcome != test.outcome {
			t.Errorf("%s: the outcome is %s, want %s:\n%s", name, a.Outcome, test.outcome, all)
		}
		for _, want := range test.want {
			if !strings.Contains(all, want) {
				t.Errorf("%s: the answer lacks %q:\n%s", name, want, all)
			}
		}
	}
}

// BenchmarkExplainAll measures ExplainAll for a key with very many connections and messages.
func BenchmarkExplainAll(b *testing.B) {
	f := why.Facts{Now: afterNoon(time.Hour)}
	for i := range 100 {
		f.Stored = append(f.Stored, why.Message{ID: m0 + int64(i)*1e7, Bytes: 100, CompressedBytes: 50, Expires: afterNoon(time.Hour)})
	}
	for i := range 10_000 {
		f.Records = append(f.Records, newRecord(-time.Duration(i)*time.Second, func(r *records.Record) {
			r.Address = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i % 9), byte(i % 250)}), 1)
			setEnded(r, -time.Duration(i-5)*time.Second, "peer_closed")
			r.Sent = message.IDAt(r.Ended)
		}))
	}
	for b.Loop() {
		f.ExplainAll(f.StoredIDs())
	}
}

func TestAcknowledgedUpToDoesNotCountAProxy(t *testing.T) {
	t.Parallel()
	f := why.Facts{Now: afterNoon(time.Second), Stored: storedMessages(m0, m1)}
	r := newRecord(-2*time.Hour, func(r *records.Record) { r.Sent, r.Proxied = m1, true })
	if got := f.AcknowledgedUpTo(&r); got != m0 {
		t.Errorf("AcknowledgedUpTo = %d, want the older message %d", got, m0)
	}
}

func TestVariants(t *testing.T) {
	t.Parallel()
	all := "\n" + strings.Join(why.Variants("User-24"), "\n") + "\n"
	for _, want := range []string{"user-24", "User-42", "User_24", "User-2", "User-25", "User-241", "User-124", "Use-24", "Uzer-24", "Userr-24", "Usear-24"} {
		if !strings.Contains(all, "\n"+want+"\n") {
			t.Errorf("the variants of User-24 lack %s", want)
		}
	}
}

func TestEmptyKeyIsNoVariant(t *testing.T) {
	t.Parallel()
	if all := why.Variants("a"); slices.Contains(all, "") {
		t.Errorf(`Variants("a") = %q, want no empty key`, all)
	}
}

func TestVariantsOfANumberHaveNoLetters(t *testing.T) {
	t.Parallel()
	if all := why.Variants("12"); strings.Contains(strings.Join(all, ""), "a") {
		t.Errorf(`Variants("12") = %q, want no letters`, all)
	}
}

func TestVariantsAreUTF8(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"café", "a\xff "} {
		if all := why.Variants(key); !utf8.ValidString(strings.Join(all, "\n")) {
			t.Errorf("Variants(%q) = %q, want only UTF-8", key, all)
		}
	}
}

// Records have their times in milliseconds, so a short connection ends when it begins. If the clock
// is set back, it even ends earlier.
func TestConnectionsWithoutDurationBelongToOneClient(t *testing.T) {
	t.Parallel()
	for _, duration := range []time.Duration{0, -time.Millisecond} {
		f := why.Facts{Now: afterNoon(time.Hour), Stored: storedMessages(m0, m1), Last: m1, Since: afterNoon(-24 * time.Hour)}
		for count := 1; count <= 40; count++ {
			// The client gets the message only with its newest connection.
			f.Records = nil
			for i := range count {
				began := time.Duration(-i) * time.Minute
				f.Records = append(f.Records, newRecord(began, func(r *records.Record) {
					setEnded(r, began+duration, "peer_closed")
					r.After = m0
				}))
			}
			f.Records[0].Sent = m1

			if got := f.Explain(m1); got.Outcome != why.Delivered {
				t.Fatalf("with %d connections of %v, the outcome is %s, want delivered: %s", count, duration, got.Outcome, got.Text)
			}
		}
	}
}
