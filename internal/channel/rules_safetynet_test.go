package channel

import (
	"context"
	"strconv"
	"testing"
	"time"
)

func netRuns(r *rig) { r.h.net.isRunning.Store(true) }

func TestWhatTheSafetyNetRecords(t *testing.T) {
	t.Parallel()
	// The maps of a full net are shared among the rules, which must not add to them.
	fullSet := make(map[string]bool, maxNetKeys)
	fullMissing := make(map[storedID]time.Time, maxNetKeys)
	for i := range maxNetKeys {
		fullSet[strconv.Itoa(i)] = true
		fullMissing[storedID{id: int64(i)}] = time.Time{}
	}

	checkSoon := ask(func(r *rig) bool {
		r.h.CheckSoon(theKey)
		return r.h.net.requested[theKey]
	})
	noteLoaded := ask(func(r *rig) bool {
		r.h.net.noteLoaded(theKey)
		return r.h.net.loaded[theKey]
	})
	noteUnknown := ask(func(r *rig) int {
		r.h.net.noteUnknown(theKey)
		return len(r.h.net.unknown.failedAt)
	})
	// The step compares twice, a second apart, and returns the age of the record, or 0 if there is none.
	compare := func(since int64) action {
		return ask(func(r *rig) time.Duration {
			for range 2 {
				r.h.net.compare(r.h, theKey, 24, since)
				time.Sleep(time.Second)
			}
			if noticedAt, ok := r.h.net.missing[storedID{theKey, 24}]; ok {
				return time.Since(noticedAt)
			}
			return 0
		})
	}
	running, stopped, never := given(keyOwner, leading(), netRuns), given(keyOwner, leading()), time.Duration(0)
	checkRules(t, []rule{
		{"a resumed key", running, checkSoon, then(returns(true))},
		{"no resumed key unless it runs", stopped, checkSoon, then(returns(false))},
		{"not too many resumed keys", given(keyOwner, leading(), netRuns, func(r *rig) { r.h.net.requested = fullSet }), checkSoon, then(returns(false))},
		{"a loaded key", running, noteLoaded, then(returns(true))},
		{"no loaded key unless it runs", stopped, noteLoaded, then(returns(false))},
		{"not too many loaded keys", given(keyOwner, leading(), netRuns, func(r *rig) { r.h.net.loaded = fullSet }), noteLoaded, then(returns(false))},
		{"an unknown outcome", running, noteUnknown, then(returns(1))},
		{"no unknown outcome unless it runs", stopped, noteUnknown, then(returns(0))},
		{"when a message was first missed", running, compare(0), then(returns(2 * time.Second))},
		{"no message unless it runs", stopped, compare(0), then(returns(never))},
		{"no ID of a loss", running, compare(24), then(returns(never))},
		{"not too many messages", given(keyOwner, leading(), netRuns, func(r *rig) { r.h.net.missing = fullMissing }), compare(0), then(returns(never))},
	})
}

func TestWhenTheSafetyNetRepairs(t *testing.T) {
	t.Parallel()
	// The step returns how many messages the net still watches.
	step := ask(func(r *rig) int {
		r.h.net.missing = map[storedID]time.Time{{theKey, 24}: time.Now().Add(-repairDelay)}
		r.h.net.repairOverdue(r.h)
		return len(r.h.net.missing)
	})
	checkRules(t, []rule{
		{"an idle channel", given(keyOwner, leading(), subscriber), step, then(returns(0), toLoader)},
		{"a busy channel, later", given(keyOwner, leading().plus(scheduled), subscriber), step, then(returns(1), lacksBits(needsSync))},
		{"no removed channel", given(keyOwner, leading(), noChannel), step, then(returns(0))},
	})
}

func TestWhenTheSafetyNetChecksAResumedKey(t *testing.T) {
	t.Parallel()
	step := do(func(r *rig) {
		ctx, cancel := context.WithTimeout(r.ctx, netInterval*3/2)
		defer cancel()
		r.h.net.requested = map[string]bool{theKey: true}
		r.h.RunSafetyNet(ctx, func() int { return 1 })
	})
	overflowed := func(r *rig) { r.h.net.unknown.hasOverflowed.Store(true) }
	checkRules(t, []rule{
		{"not on a node that is alone", given(single, leading()), step, then(calls())},
		{"during an overlap", given(overlapping, leading()), step, then(calls("Info"))},
		{"after too many unknown outcomes", given(single, leading(), overflowed), step, then(calls("Info"))},
	})
}

func TestHowLongAnUnknownOutcomeIsWatched(t *testing.T) {
	t.Parallel()
	type watch struct{ isChecked, isKept bool }
	step := func(age time.Duration) action {
		return ask(func(r *rig) watch {
			u := &r.h.net.unknown
			u.failedAt = map[string]time.Time{theKey: time.Now().Add(-age)}
			keys := u.next(r.h, 10)
			return watch{len(keys) > 0, len(u.failedAt) > 0}
		})
	}
	recent, expired := step(0), step(maxAppendDelay+time.Second)
	justPassed := func(r *rig) { r.h.net.unknown.beganAt = time.Now() }
	midPass := func(r *rig) { r.h.net.unknown.keys = []string{"other"} }
	checkRules(t, []rule{
		{"an idle channel", given(local, leading()), recent, then(returns(watch{true, true}))},
		{"a channel that will read itself", given(local, cold()), recent, then(returns(watch{isKept: true}))},
		{"until a new claim", given(single, leading()), recent, then(returns(watch{}))},
		{"until the append cannot arrive", given(local, leading()), expired, then(returns(watch{isChecked: true}))},
		{"while an append hangs", given(local, leading(), hangingAppend), expired, then(returns(watch{true, true}))},
		{"while the store fails", given(local, leading(), unhealthy), expired, then(returns(watch{true, true}))},
		{"with a pause between passes", given(local, leading(), justPassed), recent, then(returns(watch{isKept: true}))},
		{"in one pass at a time", given(local, leading(), midPass), expired, then(returns(watch{true, true}))},
	})
}

func TestTheScanTakesFewKeysAtATime(t *testing.T) {
	t.Parallel()
	type scanned struct{ keys, bucketsLeft int }
	step := func(keys []string, buckets int) action {
		return ask(func(r *rig) scanned {
			scan := keyScan{keys: keys, buckets: r.h.table.buckets[:buckets]}
			found := scan.next(r.h, 1)
			return scanned{len(found), len(scan.buckets)}
		})
	}
	checkRules(t, []rule{
		{"no bucket before it is needed", given(keyOwner, cold()), step([]string{"a"}, 2), then(returns(scanned{1, 2}))},
		{"the keys of the last bucket", given(keyOwner, cold()), step([]string{"a"}, 0), then(returns(scanned{1, 0}))},
	})
}
