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

// busyRoom is a phone in a crowd of fast viewers. Time passes with each write to the crowd.
type busyRoom struct {
	*phone
	passTime time.Duration // how long the writes to the whole crowd take
}

// dot is an encoding of one byte, which keeps the output of a crowd small.
type dot struct{}

func (dot) Append(dst []byte, _ string, _ *message.Message) []byte { return append(dst, '.') }

func newBusyRoom(t *testing.T, speed int, policy namespace.SlowPolicy) *busyRoom {
	const crowd = 200
	r := &busyRoom{phone: newPhone(t, speed, policy, false)}
	r.f.poll = r
	for range crowd {
		r.f.subscribeWith(Join{Encoding: dot{}})
	}

	write := r.onWrite
	r.onWrite = func(fd int32, b []byte) {
		write(fd, b)
		if fd != r.c.fd {
			elapsed := r.passTime / crowd
			r.f.start = r.f.start.Add(-elapsed)
			r.acknowledged = min(r.acknowledged+int(float64(r.speed)*elapsed.Seconds()), r.f.got[r.c.fd].Len())
		}
	}
	return r
}

func (r *busyRoom) progress(c *conn) poll.Progress {
	if c == r.c {
		return r.phone.progress(c)
	}
	return poll.Progress{IsKnown: true, Acknowledged: uint64(r.f.got[c.fd].Len())}
}

// pushPass pushes and delivers as many comments as fit into one pass, which are over 60 kB for the
// phone.
func (r *busyRoom) pushPass(name string) {
	pushes := make([]message.Push, maxPassMessages)
	for i := range pushes {
		pushes[i] = message.Push{Key: "k", Payload: fmt.Appendf(nil, "%-100s", name)}
	}
	r.f.hub.Publish(r.f.t.Context(), pushes)
	r.f.turn()
	r.f.slow.Continue(r.f.loop, r.c) // This is the poll.
	r.f.turn()
}

func TestFastViewerGetsAllCommentsOfABusyNode(t *testing.T) {
	t.Parallel()
	for _, policy := range []namespace.SlowPolicy{namespace.SlowDrop, namespace.SlowLatest} {
		for _, passTime := range []time.Duration{time.Second, 3 * time.Second, 10 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				r := newBusyRoom(t, 0, policy)
				r.passTime = passTime
				for range 3 {
					r.pushPass("missed") // The phone is in a tunnel, and then counts as slow.
				}

				r.speed = fastSpeed
				for range 2 {
					r.pushPass("early")
				}
				for range 5 {
					r.pushPass("comment")
				}
				if got, want := r.count("comment"), 5*maxPassMessages; got != want {
					t.Errorf("policy %d, passes of %v: got %d of %d comments", policy, passTime, got, want)
				}
			})
		}
	}
}

func TestBusyNodeKeepsLittleOutputAheadOfASlowPhone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newBusyRoom(t, slowSpeed, namespace.SlowDrop)
		r.passTime = 2 * time.Second
		for i := range 15 {
			r.pushPass("comment")
			if wait := r.progress(r.c).Unacknowledged / slowSpeed; wait > 6 {
				t.Fatalf("after pass %d, a bid would wait for %d s", i, wait)
			}
		}
	})
}

func TestBurstDoesNotDelayABidOnceTheNodeKeepsUpAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newBusyRoom(t, slowSpeed, namespace.SlowDrop)
		r.passTime = 2 * time.Second
		r.pushPass("comment")
		r.passTime = 0
		r.advance(30 * time.Second)

		r.pushPass("comment")
		r.push("bids", "bid", 1, time.Hour)
		r.advance(2 * time.Second)
		if !strings.Contains(r.received(), "bid") {
			t.Error("the bid has not arrived after two seconds")
		}
	})
}
