package gateway

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/gateway/poll"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// phone is a subscriber of the key "k", whose socket accepts everything and whose link has a
// limited speed. Use it within synctest.Test, so that time passes only in the method "advance".
type phone struct {
	*fakeEngine
	f            *redisLoop
	c            *conn
	speed        int // bytes per second
	acknowledged int
}

const (
	slowSpeed, fastSpeed = 100_000 / 8, 10_000_000 / 8
	phoneRoundTrip       = 100 * time.Millisecond
)

// linked is an encoding that shows the ID and the predecessor of each message.
type linked struct{}

func (linked) Append(dst []byte, _ string, m *message.Message) []byte {
	return fmt.Appendf(dst, "%d %d %-250s\n", m.ID, m.Prev, m.Payload)
}

func newPhone(t *testing.T, speed int, policy namespace.SlowPolicy, isCache bool) *phone {
	f := newRedisLoop(t)
	f.setPolicy(policy, 1024, isCache)
	f.g.limits.Load().MaxPendingBytes = 1 << 20
	p := &phone{fakeEngine: f.engine, f: f, speed: speed, c: f.dialWith(excludingProtocol{})}
	f.poll = p
	f.subs.Subscribe(f.loop, p.c, []Join{{Key: "k", Encoding: linked{}}, {Key: "bids", Encoding: linked{}}})
	f.turn()
	f.got[p.c.fd].Reset()
	return p
}

func (p *phone) progress(c *conn) poll.Progress {
	return poll.Progress{IsKnown: true, Acknowledged: uint64(p.acknowledged), Unacknowledged: p.f.got[c.fd].Len() - p.acknowledged}
}

func (p *phone) discardAfter(*conn, time.Duration) {}

// push pushes numbered messages, as in "comment0", and delivers them.
func (p *phone) push(key, name string, count int, expire time.Duration) {
	for i := range count {
		push := message.Push{Key: key, Payload: fmt.Append(nil, name, i), Expire: expire}
		if err := p.f.hub.Publish(p.f.t.Context(), []message.Push{push})[0].Err; err != nil {
			p.f.t.Fatal(err)
		}
	}
	p.f.turn()
}

func (p *phone) advance(d time.Duration) {
	for range d / phoneRoundTrip {
		p.f.start = p.f.start.Add(-phoneRoundTrip)
		p.acknowledged = min(p.acknowledged+p.speed/int(time.Second/phoneRoundTrip), p.f.got[p.c.fd].Len())
		p.f.slow.Continue(p.f.loop, p.c)
		p.f.turn()
		checkLedger(p.f.loop, p.f.t.Fatalf)
	}
}

// received returns the output that has crossed the link.
func (p *phone) received() string { return p.f.got[p.c.fd].String()[:p.acknowledged] }

func (p *phone) count(text string) int { return strings.Count(p.received(), text) }

func TestFastClientGetsWholeBurst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, policy := range []namespace.SlowPolicy{namespace.SlowDrop, namespace.SlowLatest} {
			p := newPhone(t, fastSpeed, policy, false)
			p.push("k", "comment", 1000, 0)
			p.push("k", "bid", 1, time.Hour)
			p.advance(time.Second)
			if comments, bids := p.count("comment"), p.count("bid"); comments != 1000 || bids != 1 {
				t.Errorf("policy %d: got %d comments and %d bids, want 1000 and 1", policy, comments, bids)
			}
		}
	})
}

// The burst would keep the link busy for over twenty seconds.
func TestBurstDoesNotDelayStoredMessageOnSlowLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for key, patience := range map[string]time.Duration{"bids": 1500 * time.Millisecond, "k": 3500 * time.Millisecond} {
			p := newPhone(t, slowSpeed, namespace.SlowDrop, false)
			p.push("k", "comment", 1000, 0)
			p.push(key, "bid", 1, time.Hour)
			p.advance(patience)
			if p.count("bid") != 1 {
				t.Errorf("the bid on the key %q has not arrived after %v", key, patience)
			}
		}
	})
}

func TestLatestSkipsStoredMessagesOnlyInCache(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, isCache := range []bool{true, false} {
			p := newPhone(t, slowSpeed, namespace.SlowLatest, isCache)
			for range 30 {
				p.push("k", "price", 20, time.Hour)
				p.advance(phoneRoundTrip)
				if position := fmt.Sprint(p.c.first.seen, " "); !strings.Contains(p.f.got[p.c.fd].String(), position) {
					t.Fatalf("the position is %s, but that message was not sent", position)
				}
			}
			p.push("k", "last", 1, time.Hour)
			p.advance(3 * time.Second)
			if isCurrent := p.count("last") == 1; isCurrent != isCache {
				t.Errorf("cache = %t: after three seconds, the last price has arrived: %t", isCache, isCurrent)
			}

			p.advance(15 * time.Second)
			if hasAll := p.count("price") == 600; hasAll == isCache || p.count("last") != 1 {
				t.Errorf("cache = %t: got %d of 600 prices, and the last one %d times", isCache, p.count("price"), p.count("last"))
			}
			var id, prev, last int64
			for line := range strings.Lines(p.received()) {
				if _, err := fmt.Sscan(line, &id, &prev); err != nil || prev != last {
					t.Fatalf("cache = %t: %q follows the message %d, which looks like a gap", isCache, line, last)
				}
				last = id
			}
		}
	})
}

func TestDrainSendsNewestDeferredMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, slowSpeed, namespace.SlowLatest, true)
		p.push("k", "price", 1000, time.Hour)
		p.advance(1200 * time.Millisecond)
		p.push("k", "last", 1, time.Hour)
		if p.c.deferred() == nil {
			t.Fatal("no message is deferred")
		}

		p.f.drain.disconnect(p.f.loop, p.c, 0)
		p.f.turn()
		if !strings.Contains(p.f.got[p.c.fd].String(), "last") {
			t.Error("the last price was not sent before the disconnect")
		}
	})
}

func TestMessageThatLeavesOutClientKeepsItsDeferredOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, policy := range []namespace.SlowPolicy{namespace.SlowDrop, namespace.SlowLatest} {
			p := newPhone(t, fastSpeed, policy, false)
			p.push("k", "comment", 1000, 0)
			p.push("k", "bid", 1, time.Hour)
			p.f.hub.Publish(t.Context(), []message.Push{{Key: "k", Payload: []byte("own"), Meta: &message.Meta{Except: uint64(p.c.fd)}}})
			p.f.turn()
			p.advance(time.Second)
			if comments, bids, own := p.count("comment"), p.count("bid"), p.count("own"); comments != 1000 || bids != 1 || own != 0 {
				t.Errorf("policy %d: got %d comments, %d bids and %d own messages, want 1000, 1 and 0", policy, comments, bids, own)
			}
		}
	})
}

// Each poll sends a limited amount. With long pauses, a fast client would never catch up again.
func TestPollsAreFrequentOnlyWhileLinkKeepsUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, 0, namespace.SlowDrop, false)
		for range 70 {
			p.push("k", "comment", 50, 0)
			p.advance(phoneRoundTrip)
		}
		d := p.c.deferred()
		if pause := d.pause(time.Since(p.f.start)); pause != maxDeferredPause {
			t.Errorf("the pause for a stalled client is %v, want %v", pause, maxDeferredPause)
		}

		p.speed = fastSpeed
		p.advance(phoneRoundTrip)
		if pause := d.pause(time.Since(p.f.start)); pause > maxDeferredPause/2 {
			t.Errorf("the pause is still %v after all output has arrived", pause)
		}
	})
}

func TestKickSendsDeferredMessagesToFastClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, fastSpeed, namespace.SlowDrop, false)
		p.push("k", "comment", 1000, 0)
		p.f.disconnect(p.c, Kicked, 0)
		p.f.turn()
		if n := strings.Count(p.f.got[p.c.fd].String(), "comment"); n != 1000 {
			t.Errorf("got %d of 1000 comments", n)
		}
	})
}

func TestSlowClientsShareTheirDeferredMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var used [2]int64
		for others := range used {
			p := newPhone(t, 0, namespace.SlowDrop, false)
			for range others {
				p.f.subscribeWith(Join{Encoding: linked{}})
			}
			p.push("k", "comment", 100, 0)
			used[others] = p.f.memory.Ledger.Total()
		}
		if used[1] > used[0]*3/2 {
			t.Errorf("one client uses %d bytes, and two use %d", used[0], used[1])
		}
	})
}

func TestPollServesManyClientsOverSeveralTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, 0, namespace.SlowDrop, false)
		var last *conn
		for range publisherWrites {
			last = p.f.subscribeWith(Join{Encoding: linked{}})
		}
		p.push("k", "comment", 100, 0)
		p.acknowledged = p.f.got[last.fd].Len()

		p.f.slow.poll(p.f.loop)
		if last.deferred() == nil {
			t.Error("all clients were served in one step")
		}
		p.f.turn()
		if n := strings.Count(p.f.got[last.fd].String(), "comment"); n != 100 {
			t.Errorf("the last client got %d of 100 comments", n)
		}
	})
}

func TestOtherSubscriptionsDoNotDisturbDeferredMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, fastSpeed, namespace.SlowDrop, false)
		p.f.subs.Subscribe(p.f.loop, p.c, []Join{{Key: "k2", Encoding: linked{}}, {Key: "k3", Encoding: linked{}, Filter: colorFilter("red")}})
		p.push("k", "comment", 100, 0)
		p.push("k2", "like", 100, 0)
		Session{p.f.loop, p.c}.Unsubscribe("k2", Live)
		Session{p.f.loop, p.c}.Unsubscribe("k3", Live)
		p.advance(time.Second)
		if comments, likes := p.count("comment"), p.count("like"); comments != 100 || likes != 0 {
			t.Errorf("got %d comments and %d likes, want 100 and 0", comments, likes)
		}
	})
}

func TestKickSendsOnlyStoredMessagesToSlowClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, 0, namespace.SlowDrop, false)
		p.push("k", "comment", 100, 0)
		p.push("k", "bid", 1, time.Hour)
		p.f.slow.linkOf(p.c).slowUntil = time.Hour
		p.f.got[p.c.fd].Reset()

		p.f.disconnect(p.c, Kicked, 0)
		if got := p.f.got[p.c.fd].String(); strings.Contains(got, "comment") || !strings.Contains(got, "bid") {
			t.Errorf("got %.80q, want only the bid", got)
		}
	})
}

func TestDeferredMessagesAreNotDeliveredAfterAFailedWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, send := range map[string]func(*slowPolicies, *loop, *conn){"Flush": (*slowPolicies).Flush, "Continue": (*slowPolicies).Continue} {
			p := newPhone(t, 0, namespace.SlowDrop, false)
			p.push("k", "comment", 100, 0)
			p.push("k", "bid", 100, time.Hour)
			p.fails[p.c.fd], p.f.start = true, p.f.start.Add(-2*shortDeferral)

			send(&p.f.slow, p.f.loop, p.c)
			if n := p.f.g.Stats.Delivered.Load(); p.c.why != Failed || n > 110 {
				t.Errorf("%s: the reason is %q after %d deliveries, want a failure among the first bids", name, p.c.why, n)
			}
		}
	})
}

func TestOnlyAValueOfACacheReplacesStoredMessages(t *testing.T) {
	t.Parallel()
	f, cache := newRedisLoop(t), &namespace.Policy{SlowConsumers: namespace.SlowLatest, Cache: true}
	for _, tt := range []struct {
		kinds             kindSet
		readsStream, want bool
	}{{kinds: liveKinds, want: true}, {kinds: pattern}, {kinds: liveKinds, readsStream: true}} {
		c := f.dialWith(readingStreams{wantsControls: tt.readsStream})
		if got := rulesFor(f.loop, c, &subscription{kinds: tt.kinds}, cache).skipsStored; got != tt.want {
			t.Errorf("%+v: stored messages may be skipped: %t", tt, got)
		}
	}
}

func TestNewestValueOfACacheWaitsWithinItsOwnLimit(t *testing.T) {
	t.Parallel()
	const limit = 1000
	pass := &deferredPass{fanoutPass: &fanoutPass{current: []*message.Message{{Expires: message.Never}}}}
	q := &deferredQueue{slowRules: slowRules{keepsNewest: true, skipsStored: true}, parts: []deferredPart{{pass, 0}}, stored: 1}
	for bytes, want := range map[int]fate{2 * limit: waits, 2*limit + 1: isSent} {
		if got := q.fateOfOldest(time.Hour, true, bytes, limit); got != want {
			t.Errorf("with %d deferred bytes, fateOfOldest() = %d, want %d", bytes, got, want)
		}
	}
}

// deferPass defers pass.current[first:] for the first subscription of c.
func (f *redisLoop) deferPass(c *conn, pass *fanoutPass, first int) *deferredQueue {
	q := &deferredQueue{ref: c.first.ref}
	f.slow.startDeferring(f.loop, c, 0).push(f.loop, q, deferredPart{pass.lastingCopy(0), first})
	return q
}

func TestDeferredPassIsSentInOnePieceOnlyIfAllOfItIsDue(t *testing.T) {
	t.Parallel()
	const all = 200
	for _, tt := range []struct {
		name             string
		first, room      int
		seen             int64
		expires          time.Time
		kinds            kindSet
		lacksCompression bool
		want             int
	}{
		{name: "a whole pass", want: all},
		{name: "the rest of a pass", first: 1, want: all - 1},
		{name: "the client has the first message", seen: 1},
		{name: "only a blocking read is left", kinds: follows},
		{name: "a pattern", kinds: pattern, want: 1},
		{name: "stored messages", expires: message.Never, want: 1},
		{name: "no compression", lacksCompression: true, want: all},
		{name: "little room", room: 1, want: 1},
	} {
		f, pass := newRedisLoop(t), &fanoutPass{joins: true}
		c := f.addViewers(1, Join{Encoding: joinable{}})
		c.first.seen, c.first.kinds = tt.seen, cmp.Or(tt.kinds, c.first.kinds)
		if tt.lacksCompression {
			c.flags &^= deflates
		}
		for i := range byte(all) {
			payload := fmt.Appendf(nil, "%x", sha256.Sum256([]byte{i}))
			pass.current = append(pass.current, &message.Message{ID: int64(i) + 1, Payload: payload, Expires: tt.expires})
		}

		sendNext(f.loop, c, f.deferPass(c, pass, tt.first), cmp.Or(tt.room, maxWrite))
		f.sender.Flush(f.loop)
		if got := strings.Count(strings.Join(f.takeFrames(c), ""), "\n"); got != tt.want {
			t.Errorf("%s: one write has %d messages, want %d", tt.name, got, tt.want)
		}
	}
}

func TestDeferredMessageHasItsPrefix(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.subscribeWith(Join{Encoding: positioned{}})
	m := &message.Message{ID: c.first.seen + message.IDStep, Payload: []byte("hi")}
	pass := &fanoutPass{current: []*message.Message{m}}
	sendNext(f.loop, c, f.deferPass(c, pass, 0), maxWrite)
	f.sender.Flush(f.loop)
	f.want(c, fmt.Sprintf("P [%d]\nM k %[1]d hi\n", m.ID))
	if len(pass.deferred.frames) > 0 {
		t.Error("the whole pass was encoded too, although no client gets those frames")
	}
}

func TestSlowClientThatCannotCatchUpIsClosed(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		state state
		kinds kindSet
		want  Reason
	}{{open, liveKinds, 0}, {open, pattern, Slow}, {flushing, liveKinds, Slow}} {
		f := newRedisLoop(t)
		c := f.subscribeWith(Join{Encoding: plain{}})
		c.state, c.first.kinds = tt.state, tt.kinds
		switchToCatchUp(f.loop, c, &c.first, 0, nil)
		if c.why != tt.want {
			t.Errorf("%+v: the reason for closing is %q", tt, c.why)
		}
	}
}

// newBlockedSubscriber returns a subscriber of the key "k" whose socket is full. The message
// "first" is in its output queue, which takes two messages. The given unstored messages are
// deferred. Use it within synctest.Test.
func newBlockedSubscriber(t *testing.T, policy namespace.SlowPolicy, e Encoding, deferred ...string) (*redisLoop, *conn) {
	f := newRedisLoop(t)
	f.setPolicy(policy, 2, false)
	c := f.subscribeWith(Join{Encoding: e})
	f.engine.full[c.fd] = true
	f.pushColored("first", "red", 0)
	f.turn()

	for _, payload := range deferred {
		f.pushColored(payload, "red", 0)
	}
	f.turn()
	return f, c
}

// unblock makes the socket of c writable, and returns the payloads that c has then got, separated
// by spaces. A patch is followed by the payload of its base.
func (f *redisLoop) unblock(c *conn) string {
	f.engine.makeWritable(f.loop, c)
	f.runJobs()
	var payloads []string
	for line := range strings.Lines(f.got[c.fd].String()) {
		payloads = append(payloads, strings.Join(strings.Fields(line)[3:], "/"))
	}
	return strings.Join(payloads, " ")
}

func TestDeferredMessageWaitsLongerOnAFastLink(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		slowUntil, wait time.Duration
		want            string
	}{
		{0, maxDeferral, "first a"},
		{0, maxDeferral + 1, "first"},
		{time.Hour, shortDeferral, "first a"},
		{time.Hour, shortDeferral + 1, "first"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, c := newBlockedSubscriber(t, namespace.SlowDrop, plain{}, "a")
			f.slow.linkOf(c).slowUntil = tt.slowUntil
			time.Sleep(tt.wait)
			if got := f.unblock(c); got != tt.want {
				t.Errorf("slow link = %t: after %v, the client got %q, want %q", tt.slowUntil > 0, tt.wait, got, tt.want)
			}
		})
	}
}

func TestFlushSendsABlockedClientAtMostTheNewestUnstoredMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for policy, want := range map[namespace.SlowPolicy]string{namespace.SlowDrop: "first", namespace.SlowLatest: "first c"} {
			f, c := newBlockedSubscriber(t, policy, plain{}, "a", "b", "c")
			f.slow.Flush(f.loop, c)
			if got := f.unblock(c); got != want {
				t.Errorf("policy %d: the client got %q, want %q", policy, got, want)
			}
		}
	})
}

func TestDeferredMessagesStayAheadAfterThePolicyChanges(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, c := newBlockedSubscriber(t, namespace.SlowDrop, plain{}, "a")
		f.setPolicy(namespace.SlowClose, 2, false)
		f.pushColored("b", "red", 0)
		f.turn()
		if got, want := f.unblock(c), "first a b"; got != want {
			t.Errorf("the client got %q, want %q", got, want)
		}
	})
}

func TestDeferredMessagesAreSentAsPatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, c := newBlockedSubscriber(t, namespace.SlowDrop, patching{count: new(int)}, "a", "b")
		if got, want := f.unblock(c), "first a/first b/a"; got != want {
			t.Errorf("the client got %q, want %q", got, want)
		}
	})
}

func TestDeferredStoredMessagesThatDoNotFitAreReadFromTheStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, c := newBlockedSubscriber(t, namespace.SlowDrop, plain{}, "unstored")
		for _, payload := range []string{"a", "b", "c"} {
			f.push("k", payload)
		}
		f.slow.Flush(f.loop, c)
		if got, want := f.unblock(c), "first a b c"; got != want {
			t.Errorf("the client got %q, want %q", got, want)
		}
	})
}

func TestPollsEndWithTheLastDeferredMessage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, c := newBlockedSubscriber(t, namespace.SlowDrop, plain{}, "a")
		f.unblock(c)
		time.Sleep(maxDeferredPause)
		f.turn()
		if f.slow.isPolling {
			t.Error("the loop still polls, although no message is deferred")
		}
	})
}

func TestFailedWriteEndsTheDeliveryOfDeferredMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		large := strings.Repeat("x", maxMerged)
		f, c := newBlockedSubscriber(t, namespace.SlowDrop, positioned{}, large, "fails", "a", "b")
		f.engine.fails[c.fd] = true
		f.engine.makeWritable(f.loop, c)
		if n := f.g.Stats.Delivered.Load(); c.why != Failed || n > 3 {
			t.Errorf("the reason is %q after %d deliveries, want %q after at most 3", c.why, n, Failed)
		}
	})
}

func TestMessageIsNotDeliveredIfTheWriteBeforeItFails(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.setPolicy(namespace.SlowDrop, 2, false)
	c := f.subscribeWith(Join{Encoding: plain{}})
	f.engine.fails[c.fd] = true
	f.sender.Send(f.loop, c, []byte("answer"), 0)
	f.pushColored("a", "red", 0)
	f.turn()
	if n := f.g.Stats.Delivered.Load(); n != 0 {
		t.Errorf("%d deliveries are counted, want 0", n)
	}
}

func TestBurstThatFitsIntoTheWindowNeedsOneWrite(t *testing.T) {
	t.Parallel()
	f, writes := newRedisLoop(t), 0
	f.setPolicy(namespace.SlowDrop, 1024, false)
	f.subscribeWith(Join{Encoding: plain{}})
	f.engine.onWrite = func(int32, []byte) { writes++ }
	for range 3 {
		f.pushColored(strings.Repeat("x", baseWindow), "red", 0)
	}
	f.turn()
	if writes != 1 {
		t.Errorf("the burst needed %d writes, want 1", writes)
	}
}

// Without their prefixes, all messages would fit into the window.
func TestPrefixesCountTowardsTheWindow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newPhone(t, 0, namespace.SlowDrop, false).f
		c := f.subscribeWith(Join{Encoding: positioned{}})
		for range 200 {
			f.pushColored(strings.Repeat("x", 50), "red", 0)
		}
		f.turn()
		const oneMessage = 100
		if n := f.got[c.fd].Len(); n < baseWindow || n > baseWindow+oneMessage {
			t.Errorf("%d bytes were written, want about %d", n, baseWindow)
		}
	})
}

func TestNewestStoredMessageOutsideACacheDoesNotWait(t *testing.T) {
	t.Parallel()
	pass := &deferredPass{fanoutPass: &fanoutPass{current: []*message.Message{{Expires: message.Never}}}}
	q := &deferredQueue{slowRules: slowRules{keepsNewest: true}, parts: []deferredPart{{pass, 0}}, stored: 1}
	if got := q.fateOfOldest(0, false, 1, 1000); got != isSent {
		t.Errorf("fateOfOldest() = %d, want %d", got, isSent)
	}
}

func TestPositionStaysBelowASkippedStoredMessage(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.subscribeWith(Join{Encoding: plain{}})
	before := c.first.seen
	messages := []*message.Message{{ID: before + 4}, {ID: before + 8, Expires: message.Never}, {ID: before + 12}, {ID: before + 16, Expires: message.Never}}
	q := f.deferPass(c, &fanoutPass{current: messages}, 0)
	for range 3 {
		skipOldest(f.loop, c, q)
	}
	if want := messages[0].ID; c.first.seen != want {
		t.Errorf("the position is %d, want %d", c.first.seen, want)
	}
}

func TestMessageThatDelaysANewerValueWaitsBriefly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, c := newBlockedSubscriber(t, namespace.SlowLatest, plain{}, "a", "b")
		time.Sleep(shortDeferral + 1)
		if got, want := f.unblock(c), "first b"; got != want {
			t.Errorf("the client got %q, want %q", got, want)
		}
	})
}

func TestSentStoredMessageDoesNotShortenTheWaitOfLaterOnes(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.subscribeWith(Join{Encoding: plain{}})
	q := f.deferPass(c, &fanoutPass{current: []*message.Message{{Expires: message.Never}, {}}}, 0)
	q.pop(f.loop, c)
	if got := q.fateOfOldest(maxDeferral, false, 1, 1000); got != waits {
		t.Errorf("fateOfOldest() = %d, want %d", got, waits)
	}
}

func TestSlowClientsShareOnePoll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPhone(t, 0, namespace.SlowDrop, false)
		p.f.subscribeWith(Join{Encoding: linked{}})
		p.push("k", "comment", 100, 0)
		time.Sleep(maxDeferredPause)
		if n := p.f.queue.waiting.Load(); n != 1 {
			t.Errorf("%d polls are due, want 1", n)
		}
	})
}
