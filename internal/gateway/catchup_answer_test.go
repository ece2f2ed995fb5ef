package gateway

import (
	"fmt"
	"slices"
	"testing"

	"gopush/internal/message"
)

func TestAnswerHasOnlyTheMissedMessagesThatFit(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name                 string
		unsent, usedMemory   int
		maxMemory            int64
		pageHasMore, isShort bool
		want                 int
		wantMore             bool
	}{
		{name: "room for all", unsent: maxUnsentReplies, want: 3},
		{name: "a further page", pageHasMore: true, want: 3, wantMore: true},
		{name: "unread replies", unsent: maxUnsentReplies + 1, wantMore: true},
		{name: "no free memory", maxMemory: 1000, usedMemory: 1, wantMore: true},
		{name: "no memory that could become free", maxMemory: 1000, want: 3},
		{name: "shortage", isShort: true, want: 2, wantMore: true},
	} {
		f := newFakeLoop(t.Fatalf, "o")
		f.join("o", -1)
		l, c := f.loop, f.openConns()[0]
		l.g.limits.Load().MaxMemory = tt.maxMemory
		l.memory.AddExtra(c, tt.usedMemory)
		c.out = &outputQueue{size: tt.unsent}
		if tt.isShort {
			l.g.sockets.estimate.Store(l.g.sockets.Limit())
		}

		messages := slices.Repeat([]message.Message{{Payload: make([]byte, shortPage/2)}}, 3)
		missed, more := l.catchUp.fitIntoAnswer(l, c, &firstPage{messages: messages, hasMore: tt.pageHasMore})
		if len(missed) != tt.want || more != tt.wantMore {
			t.Errorf("%s: the answer has %d messages and More = %t, want %d and %t", tt.name, len(missed), more, tt.want, tt.wantMore)
		}
	}
}

func TestCatchUpOfACacheSkipsOnlyIfTheAnswerLacksTheValue(t *testing.T) {
	t.Parallel()
	for answered, want := range []bool{true, false} {
		r := catchUp{newestOnly: true}
		r.noteAnswer(new(firstPage), answered, true)
		if r.newestOnly != want {
			t.Errorf("after an answer with %d messages, the catch-up skips to the newest: %t, want %t", answered, r.newestOnly, want)
		}
	}
}

// readingStreams is a protocol whose clients can read streams.
type readingStreams struct {
	plainProtocol
	wantsControls bool
}

func (p readingStreams) WantsControlMessages(Session) bool { return p.wantsControls }

func TestAnswerHasControlMessagesOnlyForReadersOfStreams(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	missed := []message.Message{{Payload: []byte("text")}, {Meta: &message.Meta{Stream: message.StreamMark{Kind: message.StreamNext}}}}
	for isReader, want := range map[bool]int{false: 1, true: 2} {
		c := f.dialWith(readingStreams{wantsControls: isReader})
		if got := len(withoutExcludedControls(f.loop, c, missed)); got != want {
			t.Errorf("reads streams = %t: the answer has %d messages, want %d", isReader, got, want)
		}
	}
}

// leavingInAnswer is a protocol that ends its subscription to the key "k" while it answers.
type leavingInAnswer struct{ answering }

func (p leavingInAnswer) Joined(s Session, dst []byte, joins []Join) ([]byte, bool) {
	s.Unsubscribe("k", Live)
	return p.answering.Joined(s, dst, joins)
}

func TestProtocolMayUnsubscribeInAnAnswerWithMissedMessages(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	missed, c := f.pushForID(), f.dialWith(leavingInAnswer{})
	f.joinNow(c, Join{Resume: true, Check: true})
	f.runJobs()
	f.pushForID()
	f.want(c, fmt.Sprintf("M k %d hi\n", missed))
}
