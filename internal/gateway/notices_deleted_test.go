package gateway

import (
	"context"
	"slices"
	"testing"

	"gopush/internal/message"
)

// listingProtocol is a protocol whose clients show two lists of messages.
type listingProtocol struct{ plainProtocol }

func (listingProtocol) AppendDeleted(_ Session, dst, _ []byte) []byte {
	return append(dst, "deleted\n"...)
}

func (listingProtocol) ListedKeys(Session) []string { return []string{"k", "other"} }

// newListingLoop returns a loop with two subscribers of the key "k" that show lists.
func newListingLoop(t *testing.T) (f *redisLoop, first, second *conn) {
	f = newRedisLoop(t)
	f.g.loops = loopSet{f.loop}
	first, second = f.dialWith(listingProtocol{}), f.dialWith(listingProtocol{})
	f.joinNow(first, Join{})
	f.joinNow(second, Join{})
	return f, first, second
}

func TestBlockedReadGetsNoNoticeOfADeletion(t *testing.T) {
	t.Parallel()
	f, subscriber, _ := newListingLoop(t)
	reader := f.dialWith(listingProtocol{})
	f.blockOn(reader, "k")
	f.joinNow(f.dialWith(plainProtocol{}), Join{}) // This protocol has no such notices.

	ref, notified := subscriber.first.ref, make(chan int, 1)
	f.NotifyDeleted(f.subs.Set(ref).channel, ref, &message.Deletion{Key: "k"}, notified)
	f.turn()
	f.want(subscriber, "deleted\n")
	f.want(reader, "")
	if got := <-notified; got != 2 {
		t.Errorf("%d clients count as notified, want the 2 subscribers with lists", got)
	}
}

func TestNoticesHaveTwiceTheLimitOfMessages(t *testing.T) {
	t.Parallel()
	const limit, notice = 100, "ten bytes\n"
	for _, tt := range []struct {
		name                     string
		messageBytes, replyBytes int
		reads                    bool
		want                     int // the number of notices that the client is sent, of 50
	}{
		{name: "only notices", want: 22}, // The first one is sent before the client is behind.
		{name: "behind messages", messageBytes: limit, want: 11},
		{name: "behind a reply, which has its own limit", replyBytes: 10 * limit, want: 21},
		{name: "client that reads as fast, but is never up to date", replyBytes: len(notice), reads: true, want: 50},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f, c, _ := newListingLoop(t)
			limits := testLimits()
			limits.MaxPendingBytes = limit
			f.g.SetLimits(limits)
			f.engine.full[c.fd] = true
			f.sender.Send(f.loop, c, make([]byte, tt.messageBytes), 1)
			f.sender.Flush(f.loop)
			f.sender.Send(f.loop, c, make([]byte, tt.replyBytes), 0)
			f.sender.Flush(f.loop)

			sent := 0
			for sent < 50 && sendOrCloseSlow(f.loop, c, []byte(notice)) {
				sent++
				f.sender.Flush(f.loop)
				if tt.reads {
					f.sender.HandleWritten(f.loop, c, len(notice), nil)
				}
			}
			if sent != tt.want || c.hasEnded() == tt.reads {
				t.Errorf("after %d notices, closed = %t; want %d and %t", sent, c.hasEnded(), tt.want, !tt.reads)
			}
		})
	}
}

func TestReloadListsCountsOnlyTheNoticesThatSubscribersGet(t *testing.T) {
	t.Parallel()
	f, healthy, slow := newListingLoop(t)
	f.dial()
	f.dialWith(listingProtocol{})
	f.engine.full[slow.fd] = true
	f.sender.Send(f.loop, slow, make([]byte, 3*testLimits().MaxPendingBytes), 1)
	f.turn()

	if got, want := slices.Collect(f.g.ReloadLists(t.Context())), []int{2, 0}; !slices.Equal(got, want) {
		t.Errorf("ReloadLists yields %v, want %v", got, want)
	}
	f.turn()
	f.want(healthy, "deleted\ndeleted\n")
}

func TestReloadListsEndsWithItsCallerOrItsContext(t *testing.T) {
	t.Parallel()
	f, _, second := newListingLoop(t)
	for range f.g.ReloadLists(t.Context()) {
		break
	}
	f.turn()
	f.want(second, "")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range f.g.ReloadLists(ctx) {
		if ctx.Err() != nil {
			t.Fatal("ReloadLists continues after its context has ended")
		}
		cancel()
		f.mu.Lock() // The loop is busy from now on.
	}
}
