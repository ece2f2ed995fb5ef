package gateway

import (
	"math"
	"testing"

	"gopush/internal/channel"
	"gopush/internal/message"
)

func TestPageStartsWithGapOnlyIfTheClientMayLackMessages(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		r    catchUp
		page channel.Page
		want bool
	}{
		{name: "nothing is missing", r: catchUp{position: 8, started: true}},
		{name: "a future ID", r: catchUp{isFutureID: true}, want: true},
		{name: "a gap", page: channel.Page{Gap: true}, want: true},
		{name: "a gap that the answer has reported", r: catchUp{covered: 8}, page: channel.Page{Gap: true, From: 8}},
		{name: "a gap after the answer", r: catchUp{covered: 8}, page: channel.Page{Gap: true, From: 12}, want: true},
		{name: "Since passes the position", r: catchUp{position: 8, started: true}, page: channel.Page{Since: 12}, want: true},
		{name: "Since reaches the position", r: catchUp{position: 8, started: true}, page: channel.Page{Since: 8}},
		{name: "Since was above the position", r: catchUp{position: 8, started: true, since: 12}, page: channel.Page{Since: 12}},
		{name: "Since on the first page", r: catchUp{position: 8}, page: channel.Page{Since: 12}},
		{name: "Since in a cache", r: catchUp{position: 8, started: true, newestOnly: true}, page: channel.Page{Since: 12}},
	} {
		if got := tt.r.startsWithGap(&tt.page); got != tt.want {
			t.Errorf("%s: startsWithGap() = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestBufferLocatesGapOnlyWithAReliableChain(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		change func(*catchUp, *channel.Page)
		want   bool
	}{
		{name: "a chain", change: func(*catchUp, *channel.Page) {}, want: true},
		{name: "an empty page", change: func(_ *catchUp, p *channel.Page) { p.Messages = nil }, want: true},
		{name: "a future ID", change: func(r *catchUp, _ *channel.Page) { r.isFutureID = true }},
		{name: "a loss", change: func(_ *catchUp, p *channel.Page) { p.Since = 8 }},
		{name: "an empty buffer", change: func(r *catchUp, _ *channel.Page) { r.buffer.removeAll() }},
		{name: "no predecessor", change: func(r *catchUp, _ *channel.Page) { r.buffer.messages[0].Prev = 0 }},
		{name: "the page names nothing missing", change: func(_ *catchUp, p *channel.Page) { p.Messages[0].Prev = 4 }},
	} {
		r := &catchUp{position: 4}
		r.buffer.add(&message.Message{ID: 8, Prev: 4})
		page := &channel.Page{Gap: true, From: 12, Messages: []message.Message{{ID: 12, Prev: 8}}}
		tt.change(r, page)

		merger := pageMerger{r: r, reached: r.position}
		if got := merger.canBufferLocateGap(page); got != tt.want {
			t.Errorf("%s: canBufferLocateGap() = %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestCatchUpStartsAfterTheGapsThatTheAnswerReports(t *testing.T) {
	t.Parallel()
	const seen, start, upto, future = 40, 20, 44, math.MaxInt64
	l := newFakeLoop(t.Fatalf, "o").loop
	for _, tt := range []struct {
		name         string
		after, since int64
		hasGap       bool
		want         catchUpStart
	}{
		{name: "no gap", after: 8, want: catchUpStart{position: 8}},
		{name: "whatever is stored", after: 0, want: catchUpStart{position: start}},
		{name: "a gap", after: 8, hasGap: true, want: catchUpStart{position: start, hasGap: true, covered: upto}},
		{name: "a future ID", after: future, want: catchUpStart{position: seen, hasGap: true, covered: upto}},
		{name: "the ID of a loss", after: future, since: future, want: catchUpStart{position: future}},
	} {
		var j Join
		j.After, j.HasGap = tt.after, tt.hasGap
		j.first = firstPage{isRead: true, start: start, upto: upto, since: tt.since}
		if got := chooseStart(l, &subscription{seen: seen}, &j); got != tt.want {
			t.Errorf("%s: chooseStart() = %+v, want %+v", tt.name, got, tt.want)
		}
	}
}

// The stored message 5 has replaced the message 2, which the buffered message 3 still names.
func TestReplacedMessageDoesNotLookLikeAGap(t *testing.T) {
	t.Parallel()
	shared, r := &message.Message{ID: 3, Prev: 2}, &catchUp{position: 1}
	r.buffer.add(shared)
	r.skipReplaced(&message.Message{ID: 5, Prev: 1})
	if got := r.buffer.messages[0].Prev; got != 1 || shared.Prev != 2 {
		t.Errorf("Prev is %d for this client and %d for the others, want 1 and 2", got, shared.Prev)
	}
}

// closingAtFirstGap is a protocol that wants the connection closed only for a gap before the ID 1.
type closingAtFirstGap struct{ plainProtocol }

func (closingAtFirstGap) Gap(_ Session, dst []byte, gap Gap) ([]byte, bool) {
	return dst, gap.First != 1
}

func TestLaterGapDoesNotUndoAClose(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialWith(closingAtFirstGap{})
	f.joinNow(c, Join{Resume: true})
	merger := newPageMerger(f.loop, c, c.firstCatchUp())
	merger.appendNotice(1)
	merger.appendNotice(2)
	if !merger.mustClose {
		t.Error("the client stays connected after a gap that its protocol cannot report")
	}
}
