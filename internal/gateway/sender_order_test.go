package gateway

import (
	"slices"
	"testing"
)

func TestSmallBatchSendsMessagesBeforeAnswers(t *testing.T) {
	t.Parallel()
	l := new(loop)
	for _, messages := range []int{0, 1, 0, 2} {
		index := l.conns.Alloc()
		c := l.conns.At(index)
		c.index = index
		l.sender.addToBatch(l, c, nil, messages, nil)
	}
	l.sender.putMessagesFirst(l)
	var got []int32
	for i, s := range l.sender.batch {
		got = append(got, s.Meta.messages)
		if at := l.conns.At(s.Meta.conn).batchIndex; int(at) != i {
			t.Errorf("the connection of the send %d points to the send %d", i, at)
		}
	}
	if want := []int32{1, 2, 0, 0}; !slices.Equal(got, want) {
		t.Errorf("the sends have %v messages, want %v", got, want)
	}
}
