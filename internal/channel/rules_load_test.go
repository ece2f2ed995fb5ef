package channel

import (
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func TestWhatALoaderDoesForAPush(t *testing.T) {
	t.Parallel()
	step := do(func(r *rig) { r.h.loader.load(r.h, r.at) })
	stored, unstored := queued(storedPush()), queued(unstoredPush())
	unclaimed, stream := leading().plus(notClaimed), leading().plus(isStream)
	claimedByOther := func(r *rig) {
		_, err := r.store.ClaimKey(r.ctx, theKey, store.Owner{Name: "other", Epoch: 1})
		r.must(err)
	}
	refusals := gets("the refused claims", func(r *rig) int64 { return r.h.Stats.ClaimsRefused.Load() }, 1)
	checkRules(t, []rule{
		{"it claims the key", given(keyOwner, unclaimed, subscriber, stored, stores(20)), step, then(calls("ClaimKey"), lacksBits(notClaimed), toAppender)},
		{"it takes the key over", given(keyOwner, unclaimed, subscriber, stored, stores(20), claimedByOther), step, then(refusals, lacksBits(notClaimed))},
		{"nothing, if no claim is needed", given(keyOwner, cold().plus(notClaimed), stored), step, then(calls(), toAppender)},
		{"a failed claim", given(keyOwner, unclaimed, subscriber, stored, failing("ClaimKey")), step, then(answers(store.ErrUnavailable))},
		{"a failed read", given(keyOwner, unclaimed.plus(needsSync), subscriber, stored, stores(20), failing("Info")), step, then(answers(errSyncFailed))},
		{"it raises the limit", given(local, leading(), later(20*second), stored), step, then(calls("SetLimit"))},
		{"but only for a push", given(local, leading(), later(20*second)), step, then(calls())},
		{"and only if the push needs it", given(local, leading(), later(6*second), stored), step, then(calls())},
		{"a relay does not claim", given(nonOwner, relaying(), subscriber, stores(20), unknownAppend(24)), step, then(calls("RangeDurable", "Info"))},
		{"the feed waits for a failed read", given(nonOwner, relaying().plus(needsSync), subscriber, held(storedMessage(24, 20)), failing("Info")), step, then(posts())},
		{"it emits a message that a cold key has missed", given(single, cold(), subscriber, stores(24)), step, then(posts(24), lacksBits(needsSync))},

		{"a deleted stream", given(local, stream, subscriber, unstored), step, then(posts(nowID))},
		{"a stream", given(local, stream, unstored, storesStream), step, then(answers(message.ErrStream))},
		{"a stream that cannot be read", given(local, stream, unstored, failing("Info")), step, then(answers(message.ErrStream))},
		{"a stream without pushes", given(local, stream), step, then(calls())},
	})
}

func TestWhichPushesFailWithTheirClaim(t *testing.T) {
	t.Parallel()
	step := func(err error) action { return do(func(r *rig) { r.h.loader.completeAfterFailedClaim(r.h, r.c, err) }) }
	both, unclaimed := queued(storedPush(), unstoredPush()), leading().plus(notClaimed)
	checkRules(t, []rule{
		{"all", given(keyOwner, unclaimed, subscriber, both), step(errInjected), then(answers(errInjected, errInjected))},
		{"no unreceived message", given(keyOwner, unclaimed, both), step(errInjected), then(answers(errInjected, errWaiting))},
		{"no unstored one of a sole writer", given(single, unclaimed, subscriber, both), step(errInjected), then(answers(errInjected, errWaiting))},
		{"none if only the limit has failed", given(keyOwner, unclaimed, both), step(errIDLimit), then(answers(errWaiting, errWaiting))},
		{"none of a claimed key", given(keyOwner, leading(), both), step(errInjected), then(answers(errWaiting, errWaiting))},
		{
			"an unstored one of a sole writer between epochs", given(single, unclaimed, subscriber, queued(unstoredPush()), outOfIDs, changingEpoch),
			do(func(r *rig) { r.h.emitLeadingUnstored(r.at, errInjected) }), then(answers(errInjected)),
		},
	})
}

func TestWhenAChannelMustReadMissedMessages(t *testing.T) {
	t.Parallel()
	note := func(last int64) action {
		return ask(func(r *rig) bool { return r.h.loader.noteLastStored(r.h, r.c, last) })
	}
	request := ask(func(r *rig) bool {
		r.h.loader.requestSync(r.c)
		r.c.freeExtraIfEmpty()
		return r.c.ensureExtra().mustReadAgain
	})
	isConclusive := ask(func(r *rig) bool { return r.h.loader.isReadConclusive(r.h, r.c, nil) })
	checkRules(t, []rule{
		{"not at the last ID", given(keyOwner, leading(), subscriber), note(20), then(returns(false), endsAs(leading()))},
		{"behind the last ID", given(keyOwner, leading(), subscriber), note(24), then(returns(true), endsAs(leading().plus(needsSync)))},
		{"not without listeners", given(keyOwner, leading()), note(24), then(returns(false), endsAs(is(loaded, 24, 24)))},
		{"cold, in a cluster", given(keyOwner, cold(), subscriber), note(16), then(returns(true), lacksBits(loaded))},
		{"cold, as a relay", given(nonOwner, cold().plus(relayed)), note(16), then(returns(true))},
		{"not cold on a single node", given(single, cold(), subscriber), note(16), then(returns(false), endsAs(is(loaded, 20, 16)))},

		{"once", given(keyOwner, leading()), request, then(returns(false), toLoader)},
		{"again, if it is reading", given(keyOwner, leading().plus(scheduled)), request, then(returns(true), toNobody)},

		{"a local read is conclusive", given(local, leading()), isConclusive, then(returns(true))},
		{"unless an append hangs", given(local, leading(), hangingAppend), isConclusive, then(returns(false))},
		{"a shared read needs a claim", given(single, leading()), isConclusive, then(returns(false))},
	})
}

func TestASyncReadsNoMoreThanItMust(t *testing.T) {
	t.Parallel()
	step := try(func(r *rig) error { return r.h.loader.sync(r.ctx, r.h, r.at, true) })
	const page = "RangeDurable"
	estimatedFeed := func(r *rig) { r.c.ensureExtra().estimatedFeeds.add(0) }
	freesHeld := gets("the held messages are freed", func(r *rig) bool { return r.c.extra.held == nil }, true)
	checkRules(t, []rule{
		{"up to an empty page", given(keyOwner, leading(), subscriber, stores(20, 24)), step, then(posts(24), calls("Info", page, page), infoBatches(0))},
		{"up to the last ID in an overlap", given(overlapping, leading(), subscriber, stores(20, 24, 28), pagesOfOne), step, then(posts(24, 28), calls("Info", page, page), infoBatches(1))},
		{"at least one page", given(overlapping, leading(), stores(20)), step, then(calls("Info", page))},
		{"it resolves an unknown outcome", given(keyOwner, leading(), unknownAppend(24), stores(20)), step, then(lacksBits(outcomeUnknown | positioned))},
		{"it positions a relay", given(nonOwner, cold().plus(relayed), stores(20)), step, then(hasBits(positioned), lacksBits(notClaimed))},
		{"it emits the held feed", given(nonOwner, relaying(), subscriber, stores(20), held(unstoredMessage(24, 20))), step, then(posts(24), freesHeld)},
		{"it restarts an estimated feed", given(keyOwner, cold(), subscriber, estimatedFeed, stores(16)), step, then(disconnects)},
		{"unless the key has no messages", given(keyOwner, cold(), subscriber, estimatedFeed), step, then(keepsSubscribers)},

		{"a vanished record", given(keyOwner, leading(), subscriber, unnoticedLoss(40)), step, then(disconnects)},
		{"a record that begins anew", given(keyOwner, leading(), subscriber, unnoticedLoss(40), stores(48)), step, then(disconnects, calls("Info", page, "CheckForLoss", page))},
		{"a key that never had a message", given(keyOwner, is(loaded, 20, 0)), step, then(calls("Info", page))},
		{"a channel that was reset", given(keyOwner, is(0, 20, 20)), step, then(calls("Info", page))},
	})
}

func TestAReadAfterAnAppendChecksForALoss(t *testing.T) {
	t.Parallel()
	step := try(func(r *rig) error { return r.h.loader.readMissed(r.ctx, r.h, r.at, r.c.lastStored, true) })
	const page = "RangeDurable"
	isLost := func(since, last int64) action {
		return ask(func(r *rig) bool { return r.h.loader.isRecordLost(r.h, r.c, keyRecord{last: last, since: since}) })
	}
	checkRules(t, []rule{
		{"no loss", given(keyOwner, leading(), subscriber, unknownAppend(28), stores(20, 24)), step, then(posts(24), keepsSubscribers, calls(page, page, "Info"))},
		{"a vanished record", given(keyOwner, leading(), subscriber, unknownAppend(24), unnoticedLoss(40)), step, then(disconnects)},
		{"a key that never had a message", given(keyOwner, is(loaded, 20, 0)), step, then(calls(page, "Info"))},

		{"a lost record", given(keyOwner, leading()), isLost(40, 0), then(returns(true))},
		{"the record has the message", given(keyOwner, leading()), isLost(40, 20), then(returns(false))},
		{"the record is older", given(keyOwner, leading()), isLost(16, 0), then(returns(false))},
		{"the channel is cold", given(keyOwner, is(0, 20, 20)), isLost(40, 0), then(returns(false))},
	})
}

func TestWhenAFailedReadIsRetried(t *testing.T) {
	t.Parallel()
	// The arguments happen during the pause.
	step := func(meanwhile ...option) action {
		return do(func(r *rig) {
			r.h.loader.retryLater(r.h, r.c)
			r.at.bucket.mu.Lock()
			for _, change := range meanwhile {
				change(r)
			}
			r.at.bucket.mu.Unlock()
			time.Sleep(syncRetryDelay)
		})
	}
	failed := leading().plus(needsSync)
	otherReadSucceeds := func(r *rig) { r.c.state &^= needsSync }
	checkRules(t, []rule{
		{"for a listener", given(keyOwner, failed, subscriber), step(), then(toLoader)},
		{"for a relay", given(nonOwner, relaying().plus(needsSync)), step(), then(toLoader)},
		{"not for an unused channel", given(keyOwner, failed), step(), then(toNobody, lacksBits(loaded|needsSync))},
		{"not by a second timer", given(keyOwner, failed, subscriber, retryPending), step(), then(toNobody)},
		{"not after another read", given(keyOwner, failed, subscriber), step(otherReadSucceeds), then(toNobody)},
		{"not for a removed channel", given(keyOwner, failed, subscriber), step(noChannel), then(toNobody)},
	})
}

func TestWhatTheLastIDInTheStoreTellsAChannel(t *testing.T) {
	t.Parallel()
	resync := try(func(r *rig) error { return r.h.ResyncChanged(r.ctx, []string{theKey}) })
	load := try(func(r *rig) error { return r.h.Load(r.ctx, theKey) })
	overtaken := during("Info", 1, func(r *rig) { r.h.Resync(theKey) })
	noPendingLoad := gets("the pending loads", func(r *rig) int { return len(r.at.bucket.loads) }, 0)
	checkRules(t, []rule{
		{"it is behind", given(overlapping, leading(), subscriber, stores(24)), resync, then(toLoader)},
		{"it is up to date", given(overlapping, leading(), subscriber, stores(20)), resync, then(toNobody)},
		{"it will read anyway", given(overlapping, leading().plus(needsSync), subscriber, stores(24)), resync, then(toNobody)},
		{"it does not exist", given(overlapping, cold(), noChannel, stores(24)), resync, then(toNobody)},
		{"its reads must check", given(overlapping, cold(), blockingRead, stores(16)), resync, then(endsAs(is(loaded, 16, 16)))},
		{"its reads are behind", given(overlapping, cold(), blockingRead, stores(24)), resync, then(lacksBits(loaded), toLoader)},
		{"its subscribers need not check", given(overlapping, cold(), subscriber, stores(16)), resync, then(endsAs(cold()))},
		{"its loader will check", given(overlapping, cold().plus(scheduled), blockingRead, stores(16)), resync, then(lacksBits(loaded))},

		{"a load", given(keyOwner, cold(), subscriber, stores(16)), load, then(endsAs(is(loaded, 20, 16)), toNobody, noPendingLoad)},
		{"a load finds it behind", given(keyOwner, cold(), subscriber, stores(24)), load, then(lacksBits(loaded), toLoader)},
		{"a load is overtaken", given(keyOwner, cold(), noChannel, stores(16), overtaken), load, then(toLoader)},
		{"a load leaves it to its loader", given(keyOwner, cold().plus(scheduled), stores(16)), load, then(lacksBits(loaded))},
		{"a load leaves it to its append", given(keyOwner, leading(), subscriber, unknownAppend(24), stores(24)), load, then(toNobody)},
	})
}
