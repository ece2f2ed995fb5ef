package channel

import (
	"maps"
	"slices"
	"testing"

	"gopush/internal/message"
)

func TestWhatARelayDoesWithItsFeed(t *testing.T) {
	t.Parallel()
	feed := func(m *message.Message) action { return do(func(r *rig) { r.h.Feed(m) }) }
	next := feed(storedMessage(24, 20))
	restarted := relaying().plus(feedRestarted)
	checkRules(t, []rule{
		{"it emits", given(nonOwner, relaying(), subscriber), next, then(posts(24))},
		{"no channel", given(nonOwner, cold(), noChannel), next, then(toNobody)},
		{"no position", given(nonOwner, cold().plus(relayed), subscriber), next, then(posts(), holdsBack())},
		{"during a read", given(nonOwner, relaying().plus(scheduled), subscriber), next, then(posts(), holdsBack(24))},
		{"after a gap", given(nonOwner, relaying(), subscriber), feed(storedMessage(28, 24)), then(holdsBack(28), toLoader)},

		{"a new feed", given(nonOwner, restarted, subscriber), next, then(posts(24), lacksBits(feedRestarted))},
		{"a new feed that lacks a message", given(nonOwner, restarted, subscriber), feed(storedMessage(24, 16)), then(holdsBack(24), toLoader)},
		{"a new feed of a cold relay", given(nonOwner, is(relayed|positioned|feedRestarted, 20, 20), subscriber), feed(storedMessage(24, 16)), then(posts(24))},
		{"a new feed with an unstored message", given(nonOwner, restarted), feed(unstoredMessage(24, 20)), then(hasBits(feedRestarted))},
		{"a new feed with an old message", given(nonOwner, restarted), feed(storedMessage(20, 16)), then(hasBits(feedRestarted), toNobody)},

		{"an owner reads the store instead", given(keyOwner, leading(), subscriber), next, then(posts(), toLoader)},
		{"not without listeners", given(keyOwner, leading()), next, then(toNobody)},
		{"not for an old message", given(keyOwner, leading(), subscriber), feed(storedMessage(20, 16)), then(toNobody)},
		{"not for an unstored message", given(keyOwner, leading(), subscriber), feed(unstoredMessage(24, 20)), then(posts(), toNobody)},
	})
}

func TestARelayHoldsBackFewMessages(t *testing.T) {
	t.Parallel()
	payload := make([]byte, maxHeldBytes+1)
	hold := func(count, size int) action {
		return ask(func(r *rig) int {
			for range count {
				m := storedMessage(24, 20)
				m.Payload = payload[:size]
				r.c.holdBack(m)
			}
			r.c.extra.mustReadAgain = false
			r.c.freeExtraIfEmpty()
			return len(r.c.ensureExtra().held)
		})
	}
	relay := given(nonOwner, relaying())
	checkRules(t, []rule{
		{"many", relay, hold(maxHeldMessages+1, 1), then(returns(maxHeldMessages), hasBits(needsSync))},
		{"large ones", relay, hold(3, maxHeldBytes/2), then(returns(2), hasBits(needsSync))},
		{"a huge one", relay, hold(1, maxHeldBytes+1), then(returns(1), lacksBits(needsSync))},
	})
}

func TestWhenTheBeginningOfAFeedCausesARead(t *testing.T) {
	t.Parallel()
	begin := func(upTo int64) action { return do(func(r *rig) { r.h.BeginFeed(theKey, upTo) }) }
	fresh, coldRelay := cold().plus(relayed), cold().plus(relayed|positioned)
	checkRules(t, []rule{
		{"the relay is behind", given(nonOwner, relaying()), begin(24), then(toLoader)},
		{"the relay is ahead", given(nonOwner, relaying(), subscriber), begin(16), then(toNobody, highWaterIs(20))},
		{"the feed continues at the mark", given(nonOwner, is(loaded|relayed|positioned, 24, 20), subscriber), begin(24), then(toNobody)},
		{"reads may be behind", given(nonOwner, coldRelay, blockingRead), begin(16), then(toLoader)},
		{"reads of a new relay may be behind", given(nonOwner, fresh, blockingRead), begin(16), then(toLoader)},
		{"reads are up to date", given(nonOwner, relaying(), blockingRead), begin(16), then(toNobody)},
		{"a new relay starts with the feed", given(nonOwner, fresh), begin(24), then(toNobody, highWaterIs(24), hasBits(positioned))},
		{"its subscribers start earlier", given(nonOwner, fresh, subscriber), begin(16), then(toNobody, highWaterIs(16))},
		{"unless they have got messages", given(nonOwner, fresh.plus(hasEmitted), subscriber), begin(16), then(highWaterIs(20))},
		{"former subscribers do not count", given(nonOwner, fresh.plus(hasEmitted)), begin(16), then(highWaterIs(16))},
		{"the channel is no relay", given(keyOwner, leading(), subscriber), begin(24), then(endsAs(leading()))},
		{"the key has no channel", given(nonOwner, cold(), noChannel), begin(24), then(isRemoved)},
	})
}

func TestWhenARelayStartsAndStops(t *testing.T) {
	t.Parallel()
	start := ask(func(r *rig) int64 { return r.h.StartRelay(theKey) })
	stop := ask(func(r *rig) bool { return r.h.StopRelay(theKey) })
	resync := do(func(r *rig) { r.h.Resync(theKey) })
	notifies := func(keys ...string) expectation {
		return gets("the keys for their owners", func(r *rig) []string { return slices.Collect(maps.Keys(r.h.relays.nonOwnerWrites.keys)) }, keys)
	}
	stored := ask(func(r *rig) int {
		r.h.relays.noteStored(r.h, theKey, r.time())
		return len(r.h.relays.recentKeys.keys)
	})
	checkRules(t, []rule{
		{"with a subscriber", given(nonOwner, leading(), subscriber), start, then(returnsID(20), endsAs(relaying()), notifies(theKey))},
		{"during an append", given(nonOwner, leading().plus(scheduled)), start, then(returnsID(20))},
		{"unused", given(nonOwner, cold()), start, then(returnsID(0), endsAs(is(relayed, 0, 0)), notifies())},
		{"again", given(nonOwner, relaying()), start, then(returnsID(20), notifies())},
		{"again, with only an estimate", given(nonOwner, cold().plus(relayed), subscriber), start, then(returnsID(0))},
		{"not at the owner", given(keyOwner, leading(), subscriber), start, then(returnsID(20), endsAs(leading()))},

		{"it stops", given(nonOwner, relaying(), held(storedMessage(24, 20))), stop, then(returns(true), isRemoved, holdsBack())},
		{"not with a listener", given(nonOwner, relaying(), subscriber), stop, then(returns(false))},
		{"not during a read", given(nonOwner, relaying().plus(scheduled)), stop, then(returns(false))},
		{"it is no relay", given(keyOwner, leading(), subscriber), stop, then(returns(true), endsAs(leading()))},
		{"it has no channel", given(nonOwner, cold(), noChannel), stop, then(returns(true))},

		{"a resync forgets an unused channel", given(keyOwner, leading()), resync, then(isRemoved, toNobody)},
		{"a cluster remembers its appends", given(keyOwner, leading()), stored, then(returns(1))},
		{"a single node does not", given(single, leading()), stored, then(returns(0))},
	})
}

func TestWhatAChangeOfOwnersDoesToAChannel(t *testing.T) {
	t.Parallel()
	type lists struct{ isRelay, hasMoved bool }
	step := ask(func(r *rig) lists {
		relays, moved := r.h.UpdateOwnership()
		return lists{slices.Contains(relays, theKey), slices.Contains(moved, theKey)}
	})
	busy := leading().plus(scheduled)
	checkRules(t, []rule{
		{"a relay stays", given(nonOwner, relaying()), step, then(returns(lists{isRelay: true}), endsAs(relaying()))},
		{"a relay with a listener stays", given(nonOwner, relaying(), subscriber), step, then(returns(lists{isRelay: true}), endsAs(relaying()))},
		{"an owner with a listener becomes a relay", given(nonOwner, leading(), subscriber), step, then(returns(lists{true, true}), endsAs(relaying()))},
		{"a cold channel has stored nothing", given(nonOwner, cold(), subscriber), step, then(returns(lists{isRelay: true}))},
		{"a busy owner goes on", given(nonOwner, busy), step, then(returns(lists{hasMoved: true}), endsAs(busy))},
		{"an unused owner is reset", given(nonOwner, leading()), step, then(returns(lists{hasMoved: true}), isRemoved)},
		{"an owner stays", given(keyOwner, leading(), subscriber), step, then(returns(lists{}), endsAs(leading()))},
		{"a relay takes over", given(keyOwner, relaying(), subscriber), step, then(returns(lists{}), endsAs(busy.plus(notClaimed|needsSync)), toLoader)},
		{"an unused relay is reset", given(keyOwner, relaying()), step, then(returns(lists{}), isRemoved, toNobody)},
	})
}

func TestWhenARelaysSubscriptionCausesARead(t *testing.T) {
	t.Parallel()
	step := func(id int64) action {
		return try(func(r *rig) error {
			_, _, _, err := r.h.SubscribeNode(r.ctx, 0, theKey, id, 1)
			return err
		})
	}
	isEstimated := func(want bool) expectation {
		return gets("the feed is estimated", func(r *rig) bool { return r.c.extra.estimatedFeeds.has(0) }, want)
	}
	bucketAt := gets("the bucket's last ID", func(r *rig) int64 { return r.at.bucket.lastID }, 24)
	checkRules(t, []rule{
		{"the relay is up to date", given(keyOwner, leading()), step(20), then(toNobody)},
		{"the relay is ahead", given(keyOwner, leading()), step(24), then(toLoader, bucketAt)},
		{"another node owns the key", given(nonOwner, relaying()), step(24), then(toNobody, bucketAt)},
		{"the load fails", given(keyOwner, cold(), failing("Info")), step(0), then(isEstimated(true), toLoader)},
		{"an earlier read has failed", given(keyOwner, cold().plus(needsSync), subscriber, retryPending), step(0), then(isEstimated(true))},
		{"a read is in progress", given(keyOwner, cold().plus(scheduled)), step(0), then(isEstimated(false))},
		{"the channel knows its last ID", given(keyOwner, leading(), retryPending), step(0), then(isEstimated(false))},
	})
}
