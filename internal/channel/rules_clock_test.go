package channel

import (
	"context"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func limitIs(id int64) expectation {
	return gets("the ID limit", func(r *rig) int64 { return r.h.clock.limit.Load() }, id)
}

func requestsRenewal(want bool) expectation {
	return gets("a renewal is requested", func(r *rig) bool { return len(r.h.clock.renew) > 0 }, want)
}

func lowerBoundAt(id int64) option { return func(r *rig) { r.h.clock.raiseLowerBound(id) } }

func TestWhereTheIDLimitLies(t *testing.T) {
	t.Parallel()
	first := ask(func(r *rig) int64 { return r.firstLimit })
	renew := func(id int64) action { return try(func(r *rig) error { return r.h.clock.renewLimit(r.ctx, id) }) }
	isStale := ask(func(r *rig) bool { return r.h.clock.isLimitStale(r.time()) })
	checkRules(t, []rule{
		{"at the start of a single node", given(local, cold()), first, then(returnsID(nowID + 10*second))},
		{"at the start in a cluster", given(keyOwner, cold()), first, then(returnsID(nowID))},
		{"far above a future ID", given(local, cold()), renew(nowID + 20*second), then(limitIs(nowID + 30*second))},
		{"just above it in a cluster", given(keyOwner, cold()), renew(nowID + 20*second), then(limitIs(nowID + 20*second + second/20))},
		{"where it is, if that suffices", given(local, cold(), later(second)), renew(0), then(calls())},
		{"stale after a pause", given(local, cold(), later(20*second)), isStale, then(returns(true))},
		{"not stale while the store fails", given(local, cold(), later(20*second), renewalFailed), isStale, then(returns(false))},
	})
}

func TestWhichIDAPushGets(t *testing.T) {
	t.Parallel()
	step := func(r *rig) (any, error) {
		p := r.pushes[0]
		err := r.h.clock.assignInBatch(&keyBatch{location: r.at}, r.c.newestID(), p, r.time())
		if err != nil {
			return nil, err
		}
		return p.id, nil
	}
	stored, unstored := queued(storedPush()), queued(unstoredPush())
	required := ask(func(r *rig) int64 { return r.at.requiredLimit(r.time()) })
	aboveBound := ask(func(r *rig) int64 { return r.h.clock.idAboveLowerBound(r.time()) })
	checkRules(t, []rule{
		{"the time", given(local, leading(), stored), step, then(returnsID(nowID), requestsRenewal(false))},
		{"the time, near the limit", given(local, leading(), stored, later(6*second)), step, then(returnsID(nowID+6*second), requestsRenewal(true))},
		{"one below the limit", given(local, leading(), stored, later(20*second)), step, then(returnsID(nowID + 9*second))},
		{"the time, in a shared store", given(single, leading(), stored, later(20*second)), step, then(returnsID(nowID + 20*second + message.IDStep))},
		{"none at the limit", given(local, leading(), stored, outOfIDs), step, then(failsWith(errIDLimit))},
		{"none at the limit of an epoch", given(single, leading(), unstored, subscriber, outOfIDs), step, then(failsWith(errIDLimit), lacksBits(notClaimed))},
		{"none between epochs", given(single, leading(), unstored, subscriber, outOfIDs, changingEpoch), step, then(failsWith(errNotClaimed), hasBits(notClaimed))},
		{"unless one is left", given(single, leading(), stored, changingEpoch), step, then(returnsID(nowID))},
		{"none without a claim", given(single, leading().plus(notClaimed), unstored, subscriber), step, then(failsWith(errNotClaimed))},
		{"a used one, if nobody receives it", given(local, leading(), unstored, outOfIDs), step, then(returnsID(nowID))},
		{"no used one for a pattern", given(local, leading(), unstored, outOfIDs, patternSubscriber), step, then(failsWith(errIDLimit))},
		{"no offset without a lower bound", given(local, cold()), aboveBound, then(returnsID(0))},

		{"the limit covers a subscriber's message", given(local, leading(), unstored, subscriber), required, then(returnsID(24))},
		{"it ignores the key without subscribers", given(local, leading(), unstored), required, then(returnsID(4))},
		{"and for a stored message", given(local, leading(), stored, subscriber), required, then(returnsID(4))},
	})
}

func TestTheBoundForChosenIDs(t *testing.T) {
	t.Parallel()
	chooseAndSaveTwice := func(id int64) action {
		return do(func(r *rig) {
			r.h.clock.noteChosen(r.at.bucket, id)
			r.h.clock.saveChosen(r.ctx)
			r.h.clock.saveChosen(r.ctx)
		})
	}
	load := try(func(r *rig) error { return r.h.clock.loadChosen(r.ctx, r.store) })
	checkRules(t, []rule{
		{"is saved once", given(single, cold()), chooseAndSaveTwice(nowID + 20*second), then(calls("PutItems"))},
		{"is saved again after a failure", given(single, cold(), failing("PutItems")), chooseAndSaveTwice(nowID + 20*second), then(calls("PutItems", "PutItems"))},
		{"is needless below the limit", given(single, cold()), chooseAndSaveTwice(nowID), then(calls())},
		{"must be readable", given(single, cold(), failing("GetItems")), load, then(failsWith(errInjected))},
	})
}

func TestTheClocksBackgroundWork(t *testing.T) {
	t.Parallel()
	var stop context.CancelFunc
	runForADay := do(func(r *rig) {
		ctx, cancel := context.WithTimeout(r.ctx, claimInterval+time.Minute)
		defer cancel()
		stop = cancel
		var running sync.WaitGroup
		running.Go(func() { r.h.clock.run(ctx) })
		running.Wait()
	})
	renewalIsDue := func(r *rig) {
		r.now += 20 * second
		r.h.clock.requestRenewal()
	}
	stopsMeanwhile := func(r *rig) {
		r.store.hooks["SetLimit"] = func(int) error {
			stop()
			return errInjected
		}
	}
	warns := func(want bool) expectation {
		return gets("a warning is logged", func(r *rig) bool { return r.log.Len() > 0 }, want)
	}
	checkRules(t, []rule{
		{"claims end daily", given(single, leading()), runForADay, then(hasBits(notClaimed))},
		{"but not during an outage", given(single, leading(), renewalFailed), runForADay, then(lacksBits(notClaimed))},
		{"a local store has no claims", given(local, leading()), runForADay, then(lacksBits(notClaimed))},
		{"a renewal", given(local, cold(), renewalIsDue), runForADay, then(limitIs(nowID+30*second), warns(false))},
		{"a failed renewal", given(local, cold(), renewalIsDue, failing("SetLimit")), runForADay, then(warns(true))},
		{"a stop is no failure", given(local, cold(), renewalIsDue, stopsMeanwhile), runForADay, then(warns(false))},
	})
}

func TestWhenTheEpochOrGenerationChanges(t *testing.T) {
	t.Parallel()
	leave := func(owned int64) action { return try(func(r *rig) error { return r.h.clock.leaveEpoch(r.ctx, owned) }) }
	inEpoch := func(n int64) expectation {
		return gets("the epoch", func(r *rig) int64 { return r.h.clock.currentOwner().Epoch }, n)
	}
	hasNoLimit := func(r *rig) { r.h.clock.limit.Store(0) }
	otherNodeBeginsEpoch := func(r *rig) {
		_, err := r.store.BeginEpoch(r.ctx, 1)
		r.must(err)
	}

	unknownOutcomes := func(senders ...store.Owner) action {
		return ask(func(r *rig) int64 {
			for _, sender := range senders {
				r.h.clock.advanceGeneration(&sender)
			}
			return r.h.clock.currentOwner().Generation
		})
	}
	checkRules(t, []rule{
		{"a claim of an earlier epoch", given(keyOwner, cold()), leave(0), then(inEpoch(1), calls())},
		{"a claim of this epoch", given(keyOwner, cold()), leave(1), then(inEpoch(2), calls("BeginEpoch", "SetLimit"))},
		{"a claim of a later epoch", given(keyOwner, cold(), otherNodeBeginsEpoch), leave(2), then(inEpoch(2), calls("SetLimit", "SetLimit"))},
		{"a claim of an epoch that the store has lost", given(keyOwner, cold()), leave(5), then(inEpoch(6))},
		{"a node joins the cluster's epoch", given(keyOwner, cold(), changingEpoch, hasNoLimit), leave(0), then(inEpoch(1))},
		{"unless that begins below its limit", given(keyOwner, cold(), changingEpoch), leave(0), then(inEpoch(2))},
		{"a single node begins its own", given(single, cold(), changingEpoch, hasNoLimit), leave(0), then(inEpoch(2))},
		{"a local store has none", given(local, cold()), ask(func(r *rig) bool { return r.h.clock.isChangingEpoch() }), then(returns(false))},

		{"an unknown outcome", given(keyOwner, cold()), unknownOutcomes(store.Owner{Epoch: 1}), then(returns(int64(1)))},
		{"one of another epoch", given(keyOwner, cold()), unknownOutcomes(store.Owner{}), then(returns(int64(0)))},
		{"one of an earlier generation", given(keyOwner, cold()), unknownOutcomes(store.Owner{Epoch: 1, Generation: 2}, store.Owner{Epoch: 1}), then(returns(int64(3)))},
	})
}

func TestWhenAClaimIsComplete(t *testing.T) {
	t.Parallel()
	confirm := func(epoch, last int64) action {
		return try(func(r *rig) error { return r.h.clock.confirmClaim(r.c, &store.Owner{Epoch: epoch}, last) })
	}
	unclaimed := leading().plus(notClaimed)
	checkRules(t, []rule{
		{"after the read", given(keyOwner, unclaimed), confirm(1, 20), then(lacksBits(notClaimed))},
		{"not in a cold channel", given(keyOwner, cold().plus(notClaimed)), confirm(1, 0), then(failsWith(errSyncFailed))},
		{"not with an unread message", given(keyOwner, unclaimed), confirm(1, 24), then(failsWith(errSyncFailed))},
		{"not before a further read", given(keyOwner, unclaimed.plus(needsSync)), confirm(1, 20), then(hasBits(notClaimed))},
		{"not in another epoch", given(keyOwner, unclaimed), confirm(2, 20), then(hasBits(notClaimed))},
	})
}

func TestFromWhereAClientCanResume(t *testing.T) {
	t.Parallel()
	const step, day = message.IDStep, 24 * 3600 * second
	position := ask(func(r *rig) int64 { return r.h.Position() })
	localPosition := ask(func(r *rig) int64 { return r.h.localPosition() })
	afterLoss := ask(func(r *rig) int64 { return r.h.PositionAfterLoss() })
	bounds := ask(func(r *rig) int64 { return r.h.keyBounds(snapshot{}, 0, 40).Position })
	idle, idleForDays := later(20*second), later(2*day)
	checkRules(t, []rule{
		{"a single node", given(local, cold()), position, then(returnsID(nowID - step))},
		{"a cluster", given(keyOwner, cold()), position, then(returnsID(nowID - second))},
		{"an idle node writes nothing", given(local, cold(), idle), position, then(returnsID(nowID+9*second-step), requestsRenewal(false))},
		{"unless its position gets too old", given(local, cold(), idleForDays), position, then(returnsID(nowID+2*day-step), requestsRenewal(true))},
		{"not during an outage", given(local, cold(), idleForDays, unhealthy), position, then(returnsID(nowID + 9*second - step))},
		{"nor after a failed renewal", given(local, cold(), idleForDays, renewalFailed), position, then(returnsID(nowID + 9*second - step))},
		{"nor in a cluster", given(keyOwner, cold(), idleForDays), position, then(requestsRenewal(false))},
		{"lagging IDs in a cluster", given(keyOwner, cold(), idle, renewalFailed), localPosition, then(returnsID(nowID + 2*second - second/4 - step))},

		{"after a loss", given(keyOwner, cold(), createdAt(40)), afterLoss, then(returnsID(40))},
		{"not after an old loss", given(keyOwner, cold(), createdAt(40), later(30*day)), afterLoss, then(returnsID(0))},
		{"after a recent loss", given(single, cold(), createdAt(nowID-40)), afterLoss, then(returnsID(nowID - 40))},
		{"not after a recent loss in a cluster", given(keyOwner, cold(), createdAt(nowID-40)), afterLoss, then(returnsID(0))},
		{"a local store has no loss", given(local, cold(), createdAt(40)), afterLoss, then(returnsID(0))},
		{"nor has its record", given(local, cold()), bounds, then(returnsID(0))},
	})
}

func TestUpperBoundsForIDs(t *testing.T) {
	t.Parallel()
	highest := ask(func(r *rig) int64 { return r.h.HighestID() })
	highWater := ask(func(r *rig) int64 { return r.h.HighWater(theKey) })
	checkRules(t, []rule{
		{"the time", given(local, cold()), highest, then(returnsID(nowID))},
		{"the time, on an idle node", given(local, cold(), later(20*second)), highest, then(returnsID(nowID + 20*second))},
		{"the limit, after a restart", given(local, cold(), lowerBoundAt(nowID+second)), highest, then(returnsID(nowID + 10*second))},
		{"the limits of other processes", given(single, cold()), highest, then(returnsID(nowID + 20*second))},
		{"the limits of other nodes", given(keyOwner, cold()), highest, then(returnsID(nowID + 4*second))},
		{"the mark of a channel", given(local, leading(), outOfIDs), highWater, then(returnsID(20))},
		{"the last ID of a bucket", given(local, leading(), outOfIDs, noChannel), highWater, then(returnsID(nowID))},
	})
}
