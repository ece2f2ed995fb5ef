package channel

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// start starts pushes as Hub.Start does, but wakes nobody.
func (r *rig) start(pushes ...message.Push) {
	c := newCall(r.h, len(pushes), 0, nil)
	for i := range c.pending {
		r.pushes = append(r.pushes, &c.pending[i])
	}
	r.h.startPushes(c, pushes)
	c.finishStarting()
}

func starts(pushes ...message.Push) action { return do(func(r *rig) { r.start(pushes...) }) }

func TestWhereANewPushGoes(t *testing.T) {
	t.Parallel()
	unscheduled := func(r *rig) { r.c.state &^= scheduled }
	// The limit is not stale, but the bucket has reached it.
	atLimit := func(r *rig) { r.at.bucket.lastID = r.firstLimit }
	waking := unstoredPush()
	waking.WakeAfter = time.Second
	checkRules(t, []rule{
		{"unstored, at once", given(local, leading(), subscriber), starts(unstoredPush()), then(posts(nowID), toNobody)},
		{"unstored, after a waiting push", given(local, leading(), subscriber, queued(storedPush()), unscheduled), starts(unstoredPush()), then(posts())},
		{"unstored, without an ID", given(local, leading(), subscriber, atLimit), starts(unstoredPush()), then(posts(), toLoader)},
		{"unstored, without an ID for a pattern", given(local, cold(), noChannel, patternSubscriber, atLimit), starts(unstoredPush()), then(postsToPattern(), toLoader)},
		{"unstored, to a stream", given(local, leading().plus(isStream)), starts(unstoredPush()), then(answers(errWaiting), toLoader)},
		{"stored", given(local, leading()), starts(storedPush()), then(toAppender)},
		{"stored, to a stream", given(local, leading().plus(isStream)), starts(storedPush()), then(toAppender)},
		{"stored, to a cold key", given(local, cold()), starts(storedPush()), then(toLoader)},
		{"stored, without a claim", given(single, cold().plus(notClaimed)), starts(storedPush()), then(toAppender)},
		{"after a failure", given(local, leading()), starts(pushWith(&message.Meta{First: 12}), storedPush()), then(answers(message.ErrVersion, message.ErrSkipped), toNobody)},
		{"while the node stops", given(local, cold(), stopping), starts(storedPush()), then(answers(store.ErrUnavailable), isRemoved)},

		{"an unstored message has no deadline", given(local, leading(), withDeadlines(0)), starts(unstoredPush()), then(calls())},
		{"a bad deadline", given(local, leading(), withDeadlines(0), failing("Delay")), starts(waking), then(answers(errInjected))},
	})
}

func TestARequestForAStream(t *testing.T) {
	t.Parallel()
	quick := pushWith(streamMeta(message.StreamRequest, 0))
	slow, invalid := quick, quick
	slow.Payload = nil
	invalid.Key = ""
	stored := do(func(r *rig) {
		r.start(quick)
		runAppender(r)
	})
	pushed := func(n int64) expectation {
		return gets("the counted pushes", func(r *rig) int64 { return r.h.Stats.Pushed.Load() }, n)
	}
	write := do(func(r *rig) { r.h.publish(nil, []message.Push{unstoredPush()}) })
	checkRules(t, []rule{
		{"needs the feature", given(local, leading()), starts(quick), then(answers(errNoStreams))},
		{"is checked first", given(local, leading()), starts(invalid), then(answers(message.ErrKey))},
		{"is stored", given(local, leading(), withStreams(4)), stored, then(calls("Append"), answers(nil), pushed(1))},
		{"is served if it must wait", given(local, leading(), withStreams(4)), starts(slow), then(calls("Serve"), answers(nil))},
		{"is served again after a change", given(local, leading(), withStreams(4), refuses(store.ErrOrder)), stored, then(calls("Append", "Serve"), answers(nil))},
		{"does not count its own writes", given(local, leading()), write, then(pushed(0))},
	})
}

func TestWhichPushesAreRefused(t *testing.T) {
	t.Parallel()
	errClosed := errors.New("the key accepts no pushes")
	var l limits
	l.reservedKey = "reserved"
	l.checkKey = func(key string) (Counter, error) {
		if key == "closed" {
			return nil, errClosed
		}
		return nil, nil
	}
	l.maxKeyBytes.Store(10)
	l.maxMessageBytes.Store(1 << 20)

	huge := make([]byte, message.MaxStreamBatchBytes(1<<20)+1)
	large := huge[:1<<20+1]
	stream, tagged := streamMeta(message.StreamNext, 0), &message.Meta{Tags: map[string]string{"a": "b"}}
	for _, c := range []struct {
		name string
		push message.Push
		want error
	}{
		{"a reserved key", message.Push{Key: "reserved"}, message.ErrKey},
		{"a reserved key, by a node", message.Push{Key: "reserved", ByNode: true}, nil},
		{"a closed key", message.Push{Key: "closed", Meta: tagged}, errClosed},
		{"a closed key that is a stream", message.Push{Key: "closed", Meta: stream}, nil},
		{"a large message", message.Push{Key: "k", Payload: large}, message.ErrTooLarge},
		{"a large batch of a stream", message.Push{Key: "k", Payload: large, Meta: stream}, nil},
		{"a huge batch of a stream", message.Push{Key: "k", Payload: huge, Meta: stream}, message.ErrTooLarge},
		{"a replacement", pushWith(&message.Meta{Name: "n"}), nil},
		{"an unstored replacement", message.Push{Key: "k", Meta: &message.Meta{Name: "n"}}, message.ErrVersion},
		{"a long name", pushWith(&message.Meta{Name: strings.Repeat("n", message.MaxNameBytes+1)}), message.ErrVersion},
		{"an edit", editOf(12), nil},
		{"an edit that was not prepared", pushWith(&message.Meta{First: 12}), message.ErrVersion},
	} {
		if err := l.admit(&pendingPush{push: &c.push}); !errors.Is(err, c.want) {
			t.Errorf("%s: admit returns %v, want %v", c.name, err, c.want)
		}
	}
}

func TestEachResultHasItsCounters(t *testing.T) {
	t.Parallel()
	type counts struct{ pushed, stored, duplicates, skipped, failed, unknown, refused int64 }
	for _, c := range []struct {
		result message.Result
		want   counts
	}{
		{message.Result{}, counts{pushed: 1}},
		{message.Result{Stored: true}, counts{pushed: 1, stored: 1}},
		{message.Result{Stored: true, Duplicate: true}, counts{duplicates: 1}},
		{message.Result{Answer: "unchanged"}, counts{}},
		{message.Result{Answer: "appended", Stored: true}, counts{pushed: 1, stored: 1}},
		{message.Result{Err: message.ErrSkipped}, counts{skipped: 1}},
		{message.Result{Err: store.ErrUnavailable}, counts{failed: 1}},
		{message.Result{Err: store.ErrUnknown}, counts{unknown: 1}},
		{message.Result{Err: message.ErrKey}, counts{refused: 1}},
	} {
		var s Stats
		s.count(&c.result)
		got := counts{s.Pushed.Load(), s.Stored.Load(), s.Duplicates.Load(), s.Skipped.Load(), s.Failed.Load(), s.Unknown.Load(), s.Refused.Load()}
		if got != c.want {
			t.Errorf("the result %+v counts as %+v, want %+v", c.result, got, c.want)
		}
	}
}

func TestAnOutageOfATaggedPushIsARefusedSignal(t *testing.T) {
	t.Parallel()
	var refused []string
	h := &Hub{features: Features{OnRefused: func(key string) { refused = append(refused, key) }}}
	h.NoteFailure(new(pushWith(&message.Meta{Tags: map[string]string{"a": "b"}})), store.ErrUnavailable)
	if !slices.Equal(refused, []string{theKey}) {
		t.Errorf("the refused signals are %q, want the key of the push", refused)
	}
}

func TestWhoGetsAChannelNext(t *testing.T) {
	t.Parallel()
	step := do(func(r *rig) { r.h.reschedule(r.at) })
	one, syncing := queued(storedPush()), leading().plus(scheduled|needsSync)
	schedule := do(func(r *rig) { r.h.loader.schedule(r.c) })
	feed := held(storedMessage(24, 20))
	checkRules(t, []rule{
		{"nobody", given(local, leading().plus(scheduled), subscriber), step, then(toNobody, lacksBits(scheduled))},
		{"an appender", given(local, leading(), one), step, then(toAppender)},
		{"nobody, for an unstored push", given(local, leading(), queued(unstoredPush())), step, then(answers(nil), toNobody)},
		{"a loader, for a push", given(local, cold(), one), step, then(toLoader)},
		{"an appender, while the node stops", given(local, cold(), one, stopping), step, then(toAppender)},
		{"a loader, for a listener", given(local, syncing, subscriber), step, then(toLoader)},
		{"nobody, without a listener", given(local, syncing), step, then(toNobody)},
		{"nobody, while the node stops", given(local, syncing, subscriber, stopping), step, then(toNobody, lacksBits(scheduled))},
		{"the feed goes on", given(nonOwner, relaying().plus(scheduled), subscriber, feed), step, then(posts(24))},

		{"one loader at a time", given(local, leading().plus(scheduled)), schedule, then(toNobody)},
		{"no loader while the node stops", given(local, leading(), stopping), schedule, then(lacksBits(scheduled))},
	})
}

func TestAnUnstoredPushAfterALoad(t *testing.T) {
	t.Parallel()
	step := func(prepareErr error) action { return do(func(r *rig) { r.h.emitLeadingUnstored(r.at, prepareErr) }) }
	one, unclaimed := queued(unstoredPush()), leading().plus(notClaimed)
	staysQueued := gets("the push is in the queue", func(r *rig) bool { return r.c.hasWaitingPushes() }, true)
	checkRules(t, []rule{
		{"is emitted", given(local, leading(), subscriber, one), step(nil), then(posts(nowID))},
		{"waits for a claim", given(single, unclaimed, subscriber, one), step(nil), then(answers(errWaiting), staysQueued)},
		{"waits for a limit", given(local, leading(), subscriber, outOfIDs, one), step(nil), then(answers(errWaiting))},
		{"fails with the claim", given(keyOwner, unclaimed, subscriber, one), step(errInjected), then(answers(errInjected))},
		{"fails with the limit", given(local, leading(), subscriber, outOfIDs, one), step(errIDLimit), then(answers(errIDLimit))},
		{"of a sole writer needs no claim", given(single, unclaimed, subscriber, one), step(errInjected), then(posts(nowID))},
		{"gets only one ID", given(single, leading(), subscriber, one), step(errInjected), then(posts(nowID))},
		{"fails below an unknown append", given(local, leading(), subscriber, unknownAppend(24), one), step(nil), then(answers(errNoIDBelowUnknown))},
	})
}
