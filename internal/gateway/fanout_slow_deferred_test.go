package gateway

import (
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
