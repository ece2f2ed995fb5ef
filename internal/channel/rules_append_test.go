package channel

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// runAppender lets an appender process the channel once.
func runAppender(r *rig) { r.h.appender.processBatch(r.h, new(batch), []*Channel{r.c}) }

func TestWhichPushesJoinABatch(t *testing.T) {
	t.Parallel()
	step := do(runAppender)
	payload := make([]byte, maxBatchBytes/2)
	large := changed(func(p *message.Push) { p.Payload = payload })
	versions := slices.Repeat([]message.Push{pushWith(&message.Meta{Name: "n"})}, maxBatchVersions+1)
	waitedLong := func(r *rig) { r.pushes[0].arrived = r.time().Add(-time.Minute) }
	checkRules(t, []rule{
		{"bytes are limited", given(local, leading(), queued(large, large, large)), step, then(appendsEntries(2), toAppender)},
		{"versions are limited", given(local, leading(), queued(versions...)), step, then(appendsEntries(maxBatchVersions))},
		{"nothing follows a stream", given(local, leading(), queued(streamPush(20), storedPush())), step, then(answers(nil, errWaiting))},
		{"a stream follows nothing", given(local, leading(), queued(storedPush(), streamPush(20))), step, then(answers(nil, errWaiting))},
		{"an unstored message needs no entry", given(local, leading(), subscriber, queued(unstoredPush())), step, then(posts(nowID), calls())},
		{"an unstored message does not time out", given(local, leading(), queued(unstoredPush()), waitedLong), step, then(answers(nil))},
		{"an unreceived message needs no claim", given(single, cold().plus(notClaimed), queued(unstoredPush())), step, then(answers(nil))},
		{"the last ID must be known", given(local, cold(), queued(storedPush())), step, then(answers(store.ErrUnavailable), calls())},
		{"a chosen ID is used once", given(local, leading(), queued(pushWithID(24), pushWithID(24))), step, then(answers(nil, message.ErrIDTooLow))},
		{"a chosen ID follows emitted ones", given(local, is(loaded|hasEmitted, 40, 20), queued(pushWithID(24))), step, then(answers(message.ErrIDTooLow))},

		{"a stored push fails at the limit", given(local, leading(), outOfIDs, queued(storedPush())), step, then(answers(errIDLimit))},
		{"an unstored push waits for a limit", given(local, leading(), subscriber, outOfIDs, queued(unstoredPush())), step, then(answers(errWaiting), toLoader)},
		{"it does not wait for ever", given(local, leading(), subscriber, outOfIDs, queued(unstoredPush()), lastAttempt), step, then(answers(errIDLimit))},

		{"a stream waits for its predecessor", given(local, leading(), queued(streamPush(24))), step, then(answers(errWaiting), hasBits(needsSync), toLoader)},
		{"a stream does not wait for ever", given(local, leading(), queued(streamPush(24)), lastAttempt), step, then(answers(message.ErrStreamChanged))},
		{"a stream does not wait without an ID", given(local, leading(), outOfIDs, queued(streamPush(24))), step, then(answers(errIDLimit))},
	})
}

func TestWhatAnEntryRecords(t *testing.T) {
	t.Parallel()
	step := func(p message.Push) action {
		return do(func(r *rig) {
			r.start(p)
			runAppender(r)
		})
	}
	entry := func(r *rig) store.Entry { return r.store.appended[0] }
	meta := func(want *message.Meta) expectation {
		return gets("the metadata", func(r *rig) *message.Meta { return entry(r).Meta }, want)
	}
	expires := func(want time.Time) expectation {
		return gets("the expiry", func(r *rig) time.Time { return entry(r).Expires }, want)
	}
	replaces := func(want bool) expectation {
		return gets("Replaces", func(r *rig) bool { return entry(r).Replaces }, want)
	}
	marksWake := gets("marksWake", func(r *rig) bool { return r.pushes[0].marksWake }, false)

	waking := changed(func(p *message.Push) { p.WakeAfter = time.Second })
	urgent := changed(func(p *message.Push) { p.Priority = message.High })
	permanent := changed(func(p *message.Push) { p.Expire = math.MaxInt64 })
	named := pushWith(&message.Meta{Name: "n"})
	urgentStream, silentEdit := streamPush(20), editOf(12)
	urgentStream.Priority = message.High
	silentEdit.WakeAfter = message.NoWake
	checkRules(t, []rule{
		{"an ordinary push", given(local, leading(), withVersions), step(storedPush()), then(meta(nil), replaces(false), marksWake)},
		{"wake_after", given(local, leading()), step(waking), then(meta(&message.Meta{Wake: message.WakesAlways, WakeAfter: time.Second}))},
		{"an edit keeps its mark and expiry", given(local, leading()), step(silentEdit), then(meta(editOf(12).Meta), expires(time.UnixMilli(99_000)))},
		{"a permanent message", given(local, leading()), step(permanent), then(expires(message.Never))},
		{"a version", given(local, leading(), withVersions), step(named), then(replaces(true))},
		{"a version without the feature", given(local, leading()), step(named), then(replaces(false))},
		{"priority with a deadline", given(local, leading(), withDeadlines(time.Second)), step(urgent), then(meta(&message.Meta{IsHigh: true}))},
		{"priority without a deadline", given(local, leading(), withDeadlines(0)), step(urgent), then(meta(nil), calls("Delay", "Append"))},
		{"priority of a stream", given(local, leading(), withDeadlines(time.Second)), step(urgentStream), then(meta(streamPush(20).Meta))},
		{"a deadline without priority", given(local, leading(), withDeadlines(time.Second)), step(storedPush()), then(meta(nil), calls("Delay", "SaveDeadlines", "Append"))},
	})
}

func TestWhatFollowsARefusedAppend(t *testing.T) {
	t.Parallel()
	step := do(runAppender)
	one, two := queued(storedPush()), queued(storedPush(), storedPush())
	owned := &store.OwnedError{Epoch: 1}
	ids := func(want ...int64) expectation {
		return func(r *rig) {
			for i, p := range r.pushes {
				r.equal("the ID of a requeued push", p.id, want[i])
			}
		}
	}
	checkRules(t, []rule{
		{"out of order", given(keyOwner, leading(), subscriber, one, stores(20, 24), refuses(store.ErrOrder)), step, then(posts(24), answers(errWaiting), ids(0), toAppender)},
		{"out of order too often", given(keyOwner, leading(), one, lastAttempt, refuses(store.ErrOrder)), step, then(answers(store.ErrUnavailable))},
		{"out of order after a failure", given(keyOwner, leading(), two, refuses(errInjected, store.ErrOrder)), step, then(answers(errInjected, errInjected))},
		{"out of order after a duplicate", given(keyOwner, leading(), two, lastAttempt, refuses(duplicateOf(20), store.ErrOrder)), step, then(answers(nil, errWaiting), calls("Append"))},
		{"another error after a duplicate", given(keyOwner, leading(), two, refuses(duplicateOf(20), errInjected)), step, then(answers(nil, errInjected))},
		{"out of order without a claim", given(keyOwner, cold().plus(notClaimed), one, refuses(store.ErrOrder)), step, then(calls("Append"), toLoader)},

		{"unread originals", given(keyOwner, leading(), subscriber, two, stores(20, 24), refuses(duplicateOf(24), duplicateOf(20))), step, then(posts(24), answers(errWaiting, errWaiting), ids(24, 20))},
		{"another owner", given(keyOwner, leading(), one, refuses(owned)), step, then(answers(errWaiting), hasBits(notClaimed), calls("Append"), toLoader)},
		{"another owner too often", given(keyOwner, leading(), one, lastAttempt, refuses(owned)), step, then(answers(owned), lacksBits(notClaimed))},

		{"a changed stream", given(keyOwner, leading(), subscriber, queued(streamPush(20)), refuses(store.ErrOrder)), step, then(answers(message.ErrStreamChanged), hasBits(needsSync), toLoader)},
		{"another error of a stream", given(keyOwner, leading(), queued(streamPush(20)), refuses(errInjected)), step, then(answers(errInjected))},
		{"an unknown outcome at a relay", given(nonOwner, relaying(), subscriber, one, refuses(store.ErrUnknown)), step, then(hasBits(outcomeUnknown | needsSync))},
	})
}

func TestAnAppendWithoutAClaim(t *testing.T) {
	t.Parallel()
	one, unclaimed := queued(storedPush()), cold().plus(notClaimed)
	may := ask(func(r *rig) bool { return r.h.appender.canAppendUnclaimed(r.h, r.c) })
	step, joins := do(runAppender), during("Append", 1, subscriber)
	checkRules(t, []rule{
		{"is allowed", given(keyOwner, unclaimed, one), may, then(returns(true))},
		{"not with a claim", given(keyOwner, cold(), one), may, then(returns(false))},
		{"not without pushes", given(keyOwner, unclaimed), may, then(returns(false))},
		{"not before a read", given(keyOwner, unclaimed.plus(needsSync), one), may, then(returns(false))},
		{"not at a relay", given(keyOwner, unclaimed.plus(relayed), one), may, then(returns(false))},
		{"not for another node's key", given(nonOwner, unclaimed, one), may, then(returns(false))},
		{"not between epochs", given(keyOwner, unclaimed, one, changingEpoch), may, then(returns(false))},
		{"not with a listener", given(keyOwner, unclaimed, one, blockingRead), may, then(returns(false))},
		{"not with a pattern", given(keyOwner, unclaimed, one, patternSubscriber), may, then(returns(false))},
		{"not for a stream", given(keyOwner, unclaimed, queued(streamPush(20))), may, then(returns(false))},
		{"not for a chosen ID", given(keyOwner, unclaimed, queued(pushWithID(24))), may, then(returns(false))},

		{"leaves a new subscriber to a loader", given(keyOwner, unclaimed, one, stores(24), joins), step, then(answers(nil), posts(), keepsSubscribers, toLoader)},
		{"with an unknown outcome needs a read", given(keyOwner, unclaimed, one, joins, refuses(store.ErrUnknown)), step, then(hasBits(needsSync))},
		{"needs none if the channel is loaded", given(keyOwner, leading().plus(notClaimed), one, joins, refuses(store.ErrUnknown)), step, then(lacksBits(needsSync))},
		{"needs none if nothing was stored", given(keyOwner, unclaimed, one, joins, refuses(errInjected)), step, then(lacksBits(needsSync))},
	})
}

func TestAnAppendReportsWhatItRemoves(t *testing.T) {
	t.Parallel()
	step := do(runAppender)
	removes := func(want ...[]int64) expectation {
		return gets("the removed IDs", func(r *rig) [][]int64 { return r.removed }, want)
	}
	trimming := queued(changed(func(p *message.Push) { p.Trim.Keep = 1 }))
	postsTrims := gets("the posted metadata", func(r *rig) *message.Meta { return r.sink.posted[0].Meta }, &message.Meta{Trims: true})
	version := queued(pushWith(&message.Meta{Name: "n"}))
	replaces := func(r *rig) { r.store.replaced = store.Version{ID: 16, First: 12} }
	checkRules(t, []rule{
		{"nothing", given(local, leading(), patternSubscriber, queued(storedPush())), step, then(removes(), postsToPattern(nowID))},
		{"a trim", given(local, leading(), subscriber, trimming), step, then(removes([]int64{}), postsTrims)},
		{"an older version", given(local, leading(), version, replaces), step, then(removes([]int64{16, 12}))},
		{"an unknown version", given(local, leading(), version, refuses(store.ErrUnknown)), step, then(removes([]int64{store.UnknownVersion}))},
	})
}

func TestOnlyAnOutdatedEditIsRebuilt(t *testing.T) {
	t.Parallel()
	step := ask(func(r *rig) bool { return r.h.rebuildEdit(r.ctx, r.at) })
	edit := queued(editOf(12))
	tags := map[string]string{"a": "b"}
	currentHas := func(tags map[string]string) option {
		return func(r *rig) { r.store.current = &message.Message{ID: 12, Meta: &message.Meta{Tags: tags}} }
	}
	tagsOf := func(push int, want map[string]string) expectation {
		return gets("the tags", func(r *rig) map[string]string { return r.pushes[push].push.Meta.Tags }, want)
	}
	isDuplicate := func(r *rig) { r.pushes[0].markDuplicate(20) }
	isUnchecked := func(r *rig) { r.pushes[0].replaces = false }
	checkRules(t, []rule{
		{
			"the tags have changed", given(local, leading(), withVersions, queued(editOf(12), storedPush(), editOf(8), editOf(12)), currentHas(tags)),
			step, then(returns(true), tagsOf(0, tags), tagsOf(2, nil), tagsOf(3, tags)),
		},
		{"the message is deleted", given(local, leading(), withVersions, edit), step, then(returns(true), answers(message.ErrNoMessage))},
		{"the edit still fits", given(local, leading(), withVersions, edit, currentHas(nil)), step, then(returns(false))},
		{"the read fails", given(local, leading(), withVersions, edit, failing("Current")), step, then(returns(false), answers(errWaiting))},
		{"no push waits", given(local, leading(), withVersions), step, then(returns(false), calls())},
		{"a duplicate", given(local, leading(), withVersions, edit, isDuplicate), step, then(returns(false), calls())},
		{"the store checks no edits", given(local, leading(), edit, isUnchecked), step, then(returns(false))},
		{"a replacement", given(local, leading(), withVersions, queued(pushWith(&message.Meta{Name: "n"}))), step, then(returns(false), calls())},
	})
}

// scriptedIndex wants to list the key "a", unless it is listed already.
type scriptedIndex struct {
	s        *scriptedStore
	isListed bool
}

func (x scriptedIndex) BeginAppend([]store.Entry) ([]string, []store.Item, func([]error)) {
	if x.isListed {
		return nil, nil, nil
	}
	return []string{"a"}, []store.Item{{Set: "index"}}, func([]error) { _ = x.s.call("end") }
}

// itemAppender stores items in the commit of the messages.
type itemAppender struct{ *scriptedStore }

func (s itemAppender) AppendWithItems(_ context.Context, entries []store.Entry, items []store.Item) []error {
	s.items = items
	return slices.Repeat([]error{s.call("AppendWithItems")}, len(entries))
}

func TestNoMessageIsStoredWithoutItsItems(t *testing.T) {
	t.Parallel()
	// The step stores a message for each of the keys "a" and "b". The arguments have a deadline.
	var entries []store.Entry
	step := func(keys ...string) action {
		return ask(func(r *rig) []error {
			entries = []store.Entry{{Key: "a", Prev: store.AnyPrev}, {Key: "b", Prev: store.AnyPrev}}
			var deadlines []message.Deadline
			for _, key := range keys {
				deadlines = append(deadlines, message.Deadline{Key: key})
			}
			return r.h.appender.store(r.ctx, r.h, entries, deadlines)
		})
	}
	unlisted := func(r *rig) { r.h.features.Index = scriptedIndex{s: r.store} }
	listed := func(r *rig) { r.h.features.Index = scriptedIndex{isListed: true} }
	oneCommit := func(r *rig) { r.h.cfg.Store = itemAppender{r.store} }
	deadlines := withDeadlines(time.Second)
	items := func(want ...store.Item) expectation {
		return gets("the items", func(r *rig) []store.Item { return r.store.items }, want)
	}
	results := func(want ...error) expectation { return returns(want) }
	learnsPrev := gets("the Prev of b", func(*rig) int64 { return entries[1].Prev }, 20)
	index, deadline := store.Item{Set: "index"}, store.Item{Set: "deadlines"}
	checkRules(t, []rule{
		{"no items", given(local, cold(), listed), step(), then(calls("Append"))},
		{"an index", given(local, cold(), unlisted), step(), then(calls("PutItems", "Append", "end"), items(index), results(nil, nil))},
		{"a deadline", given(local, cold(), deadlines), step("a"), then(calls("SaveDeadlines", "Append"), appendsEntries(2))},
		{"both", given(local, cold(), unlisted, deadlines), step("a"), then(calls("PutItems", "Append", "end"), items(deadline, index))},
		{"in one commit", given(local, cold(), unlisted, deadlines, oneCommit), step("a"), then(calls("AppendWithItems", "end"), items(deadline, index))},
		{"the index fails", given(local, cold(), unlisted, stores(20), failing("PutItems")), step(), then(results(store.ErrUnavailable, nil), learnsPrev)},
		{"a deadline fails", given(local, cold(), deadlines, failing("SaveDeadlines")), step("b"), then(results(nil, store.ErrUnavailable), appendsEntries(1))},
		{"all deadlines fail", given(local, cold(), deadlines, failing("SaveDeadlines")), step("a", "b"), then(calls("SaveDeadlines"))},
	})
}

func TestTheTimeThatAStoreCallMayTake(t *testing.T) {
	t.Parallel()
	appendHasDeadline := ask(func(r *rig) bool {
		deadline, _ := r.h.appender.deadline(r.h, r.time())
		return !deadline.IsZero()
	})
	timeForRead := ask(func(r *rig) time.Duration {
		ctx, cancel := r.h.loader.contextFor(r.h, r.at)
		defer cancel()
		if deadline, ok := ctx.Deadline(); ok {
			return time.Until(deadline)
		}
		return 0
	})
	appendAfterStop := ask(func(*rig) []error {
		var timer appendTimer
		defer timer.stop()
		deadline := time.Now().Add(time.Second)
		stopped := timer.contextUntil(deadline, time.Second, 0, func(context.Context) {})
		timer.stop()
		next := timer.contextUntil(deadline, time.Second, 0, func(context.Context) {})
		return []error{stopped.Err(), next.Err()}
	})
	checkRules(t, []rule{
		{"an append", given(local, cold()), appendHasDeadline, then(returns(true))},
		{"an instant append needs no timer", given(local, cold(), instant), appendHasDeadline, then(returns(false))},
		{"a read", given(local, cold()), timeForRead, then(returns(2 * time.Second))},
		{"a read for a push that has waited", given(local, cold(), queued(storedPush()), later(second)), timeForRead, then(returns(time.Second))},
		{"an instant read needs no timer", given(local, cold(), instant), timeForRead, then(returns(time.Duration(0)))},
		{"an ended context is not reused", given(local, cold()), appendAfterStop, then(returns([]error{context.Canceled, nil}))},
	})
}
