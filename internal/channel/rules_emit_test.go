package channel

import (
	"testing"

	"gopush/internal/message"
)

func ofStream(kind message.StreamKind, id, prev int64) *message.Message {
	m := storedMessage(id, prev)
	m.Meta = streamMeta(kind, prev)
	return m
}

func TestWhatEmittingAMessageDoes(t *testing.T) {
	t.Parallel()
	emit := func(m *message.Message) action { return do(func(r *rig) { r.h.emitter.emit(r.c, m) }) }
	late := func(n int64) expectation {
		return gets("the late messages", func(r *rig) int64 { return r.h.Stats.Late.Load() }, n)
	}
	wakeUps := func(n int) expectation {
		return gets("the wake-ups", func(r *rig) int { return r.sink.wakeUps }, n)
	}
	stream := leading().plus(isStream)
	fork := ofStream(message.StreamBegin, 24, 20)
	begin := ofStream(message.StreamBegin, 24, 0)
	checkRules(t, []rule{
		{"a new message", given(local, leading(), subscriber, patternSubscriber), emit(storedMessage(24, 20)), then(posts(24), postsToPattern(24))},
		{"a known message", given(local, leading(), subscriber, patternSubscriber), emit(storedMessage(20, 0)), then(posts(), postsToPattern(), late(0))},
		{"a late message", given(local, is(loaded, 28, 20), subscriber), emit(storedMessage(24, 20)), then(posts(), disconnects, late(1))},
		{"a gap wakes reads", given(local, leading(), blockingRead), emit(storedMessage(28, 24)), then(wakeUps(1), keepsSubscribers)},
		{"only reads are woken", given(local, leading(), subscriber, retryPending), emit(storedMessage(28, 24)), then(wakeUps(0), disconnects)},
		{"a first message hides nothing from reads", given(local, cold(), blockingRead), emit(storedMessage(24, 0)), then(wakeUps(0))},

		{"a stream begins", given(local, leading(), subscriber), emit(begin), then(hasBits(isStream), keepsSubscribers)},
		{"a fork begins with a gap", given(local, leading(), subscriber), emit(fork), then(disconnects)},
		{"a stream continues", given(local, leading()), emit(ofStream(message.StreamNext, 24, 20)), then(hasBits(isStream))},
		{"a stream ends", given(local, stream), emit(ofStream(message.StreamEnd, 24, 20)), then(lacksBits(isStream))},
		{"an old message says nothing about a stream", given(local, stream), emit(storedMessage(16, 0)), then(hasBits(isStream))},
		{"nor does an unstored one", given(local, stream), emit(unstoredMessage(24, 20)), then(hasBits(isStream))},
	})
}

func TestWhoGetsAnUnstoredMessage(t *testing.T) {
	t.Parallel()
	step := do(func(r *rig) {
		p := r.pushes[len(r.pushes)-1]
		p.id = 24
		r.h.emitter.emitUnstored(r.c, p)
	})
	one := queued(unstoredPush())
	followsFailure := func(r *rig) {
		r.pushes[0].fail(errInjected)
		r.pushes[1].previous = r.pushes[0]
	}
	withoutPrev := func(n int64) expectation {
		return gets("the messages without Prev", func(r *rig) int64 { return r.h.Stats.PrevUnknown.Load() }, n)
	}
	checkRules(t, []rule{
		{"a subscriber", given(local, leading(), subscriber, one), step, then(posts(24), withoutPrev(0))},
		{"a subscriber of a cold channel", given(local, cold(), subscriber, one), step, then(posts(24), withoutPrev(1))},
		{"no blocking read", given(local, leading(), blockingRead, patternSubscriber, one), step, then(posts(), postsToPattern(24), highWaterIs(20))},
		{"nobody in a stream", given(local, leading().plus(isStream), subscriber, one), step, then(posts(), answers(message.ErrStream))},
		{"nobody after a failure", given(local, leading(), subscriber, one, one, followsFailure), step, then(posts(), answers(errInjected, message.ErrSkipped))},
	})
}

func TestPatternsGetEachMessageFromOneNode(t *testing.T) {
	t.Parallel()
	found := func(isOwnAppend bool) action {
		messages := []message.Message{*storedMessage(20, 0), *storedMessage(24, 20)}
		return do(func(r *rig) { r.h.emitter.emitMissed(r.at, messages, isOwnAppend) })
	}
	feed := func(pattern string, links SinkID) action {
		return do(func(r *rig) { r.h.FeedPattern(pattern, unstoredMessage(24, 0), links) })
	}
	node := given(keyOwner, leading(), patternSubscriber)
	checkRules(t, []rule{
		{"an append of this node", node, found(true), then(postsToPattern(24))},
		{"an append of another node", node, found(false), then(postsToPattern())},
		{"a feed", node, feed("*", 1), then(postsToPattern(24))},
		{"a feed is not sent on", node, feed("*", 0), then(postsToPattern())},
		{"a feed of another pattern", node, feed("k*", 1), then(postsToPattern())},
	})
}

func TestWhichMessageMayBeOfAnUnnoticedProcess(t *testing.T) {
	t.Parallel()
	step := func(id int64) action { return ask(func(r *rig) bool { return r.h.mayBeUnnoticed(r.c, id) }) }
	chosen := func(r *rig) { r.at.bucket.lastChosen = 24 }
	checkRules(t, []rule{
		{"a new one", given(single, cold(), subscriber), step(24), then(returns(true))},
		{"none in a local store", given(local, cold(), subscriber), step(24), then(returns(false))},
		{"none without subscribers", given(single, cold(), blockingRead), step(24), then(returns(false))},
		{"no old one", given(single, cold(), subscriber), step(20), then(returns(false))},
		{"none with a chosen ID", given(single, cold(), subscriber, chosen), step(24), then(returns(false))},
		{"none from the future", given(single, cold(), subscriber), step(nowID + 60*second), then(returns(false))},
		{"no ID of a loss", given(single, cold(), subscriber, createdAt(24)), step(24), then(returns(false))},
	})
}
