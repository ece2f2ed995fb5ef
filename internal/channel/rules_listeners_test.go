package channel

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestHowRemoteSubscribersAreCounted(t *testing.T) {
	t.Parallel()
	type counts struct{ local, all int }
	step := func(sink SinkID) action {
		return ask(func(r *rig) counts {
			r.h.SetRemoteSubscribers(sink, r.c, 5)
			return counts{r.h.LocalSubscribers(theKey), r.h.Subscribers(theKey)}
		})
	}
	relay := func(r *rig) {
		_, _, _, err := r.h.SubscribeNode(r.ctx, 1, theKey, 0, 1)
		r.must(err)
	}
	ofPattern := ask(func(r *rig) int {
		c, _, err := r.h.SubscribeNodePattern(0, "*", 1)
		r.must(err)
		r.h.SetRemoteSubscribers(0, c, 5)
		_, subscribers := r.h.emitter.postPatterns(unstoredMessage(24, 0))
		return subscribers
	})
	ofFormerPattern := ask(func(r *rig) int {
		c, _, err := r.h.SubscribeNodePattern(0, "*", 1)
		r.must(err)
		r.h.UnsubscribeNodePattern(0, c)
		r.h.SetRemoteSubscribers(0, c, 5)
		return r.h.Patterns()
	})
	checkRules(t, []rule{
		{"of a key", given(keyOwner, leading(), subscriber, relay), step(1), then(returns(counts{1, 6}))},
		{"of a pattern", given(keyOwner, leading()), ofPattern, then(returns(5))},
		{"not of a former pattern", given(keyOwner, leading()), ofFormerPattern, then(returns(0))},
		{"not in another sink", given(keyOwner, leading(), relay), step(0), then(returns(counts{}))},
		{"not without a relay", given(keyOwner, leading(), subscriber), step(0), then(returns(counts{1, 1}))},
		{"nor instead of a read", given(keyOwner, leading(), blockingRead), step(0), then(returns(counts{}))},
	})
}

// closingSink also handles moved keys and deletions.
type closingSink struct{ recordingSink }

func (*closingSink) DisconnectMoved(_ *Channel, _ uint32, closed chan<- int) { closed <- 2 }

func (*closingSink) NotifyDeleted(_ *Channel, _ uint32, _ *message.Deletion, notified chan<- int) {
	notified <- 3
}

func TestOnlySinksThatCanAnswerAreAsked(t *testing.T) {
	t.Parallel()
	closing := func(r *rig) { r.c.addListener(r.h.Attach(new(closingSink)), 1) }
	onlyReads := func(r *rig) { r.c.ensureExtra().blockingReads = r.c.listeners() }
	moved := func(r *rig) (any, error) { return r.h.DisconnectMoved(r.ctx, theKey) }
	notify := func(r *rig) (any, error) { return r.h.NotifyDeleted(r.ctx, message.Deletion{Key: theKey}) }
	isFull := ask(func(r *rig) bool { return r.h.IsFull() })
	checkRules(t, []rule{
		{"a moved key", given(local, leading(), subscriber, closing), moved, then(returns(2))},
		{"a deletion", given(local, leading(), subscriber, closing), notify, then(returns(3))},
		{"a deletion without subscribers", given(local, leading(), closing, onlyReads), notify, then(returns(0))},
		{"room", given(local, leading()), isFull, then(returns(false))},
		{"no room", given(local, leading(), closing, func(r *rig) { r.sink.isFull = true }), isFull, then(returns(true))},
	})
}

func TestMisusePanicsWithItsReason(t *testing.T) {
	t.Parallel()
	panicOf := func(f func(*rig)) action {
		return ask(func(r *rig) (reason any) {
			defer func() { reason = recover() }()
			f(r)
			return nil
		})
	}
	attachTooMany := func(r *rig) {
		for range MaxSinks {
			r.h.Attach(r.sink)
		}
	}
	checkRules(t, []rule{
		{"too many sinks", given(local, cold()), panicOf(attachTooMany), then(returns("channel: too many sinks"))},
		{"no subscription", given(local, cold()), panicOf(func(r *rig) { r.h.Unsubscribe(0, r.c) }), then(returns("channel: leave without join"))},
	})
}

func TestPagesOfSubscribedKeysAgreeWithASortedList(t *testing.T) {
	t.Parallel()
	r := newRig(t, given(local, cold()))
	var all []string
	for i := range 60 {
		key := fmt.Sprintf("%c%02d", 'a'+i%2, i)
		if i%5 == 0 {
			_, _, _, _, err := r.h.Follow(0, key, 1)
			r.must(err)
			continue
		}
		_, _, _, err := r.h.Subscribe(0, key, 1)
		r.must(err)
		all = append(all, key)
	}
	slices.Sort(all)

	for _, prefix := range []string{"", "a", "b1", "c"} {
		for _, after := range []string{"", "a22", "b"} {
			for _, limit := range []int{1, 7, 100} {
				want := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !strings.HasPrefix(key, prefix) || key <= after })
				want = want[:min(len(want), limit)]
				got := r.h.SubscribedAfter(prefix, after, limit)
				if !slices.Equal(got, want) {
					t.Errorf("SubscribedAfter(%q, %q, %d) = %q, want %q", prefix, after, limit, got, want)
				}
				if cap(got) > 8*limit+8 {
					t.Errorf("SubscribedAfter(%q, %q, %d) has collected up to %d keys", prefix, after, limit, cap(got))
				}
			}
		}
	}
}

func TestMemoryIsKeptOnlyWhileItIsNeeded(t *testing.T) {
	t.Parallel()
	keepsExtra := ask(func(r *rig) bool {
		r.c.freeExtraIfEmpty()
		return r.c.extra != nil
	})
	isUnused := ask(func(r *rig) bool { return r.c.isUnused() })
	emptyExtra := func(r *rig) { r.c.ensureExtra() }
	// The step removes a channel, and returns the size that the bucket's map was allocated for.
	removeAtPeak := func(peak, others int) action {
		return ask(func(r *rig) int {
			b := r.at.bucket
			for i := range others {
				b.open(uint64(i), "other")
			}
			b.peak = peak
			noChannel(r)
			return b.peak
		})
	}
	keepsEntries := func(n int) action {
		return ask(func(*rig) bool {
			var b batch
			b.entries = slices.Grow(b.entries, n)
			b.reset(false)
			return b.entries != nil
		})
	}
	queueRoom := ask(func(r *rig) int {
		q := &r.h.loader.queue
		q.put(r.c)
		q.tryTake(nil, 1)
		return cap(q.queue)
	})
	checkRules(t, []rule{
		{"an empty extra", given(local, cold(), emptyExtra), keepsExtra, then(returns(false))},
		{"an extra with a timer", given(local, cold(), retryPending), keepsExtra, then(returns(true))},
		{"a channel with a push", given(local, cold(), queued(storedPush()), becomes(cold())), isUnused, then(returns(false))},
		{"an almost empty map", given(local, cold()), removeAtPeak(400, 10), then(returns(10))},
		{"a map that is in use", given(local, cold()), removeAtPeak(400, 100), then(returns(400))},
		{"a small map", given(local, cold()), removeAtPeak(shrinkThreshold, 10), then(returns(shrinkThreshold))},
		{"a small batch", given(local, cold()), keepsEntries(10), then(returns(true))},
		{"a large batch", given(local, cold()), keepsEntries(maxSpareEntries + 1), then(returns(false))},
		{"the array of an emptied queue", given(local, cold()), queueRoom, then(returns(1))},
	})
}

func TestWhichKeysKeepAPushCounter(t *testing.T) {
	t.Parallel()
	start := time.Unix(1000, 0)
	var counts pushCounts
	for i := range busySlots {
		counts.count(uint64(i+1), "busy", start)
	}

	counts.count(99, "rare", start)
	if slices.Contains(counts.keys[:], "rare") {
		t.Error("one push has taken the counter of a key with a whole push")
	}

	counts.count(2, "busy", start)
	if counts.pushes[1] != 2*onePush {
		t.Errorf("after two pushes, the count is %d, want %d", counts.pushes[1], 2*onePush)
	}

	before := counts
	counts.decay(start.Add(-busyHalfLife))
	if counts != before {
		t.Errorf("a clock that was set back has changed the counts from %v to %v", before, counts)
	}

	counts.decay(start.Add(20 * busyHalfLife))
	if slices.Contains(counts.keys[:], "busy") {
		t.Error("a key without pushes keeps its counter")
	}
	if rate := newRig(t, given(local, cold())).h.PushRate(theKey); rate != 0 {
		t.Errorf("a key without a counter has the rate %v, want 0", rate)
	}
}
