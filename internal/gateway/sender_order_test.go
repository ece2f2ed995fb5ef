package gateway

import (
	"slices"
	"testing"
)

func TestOnlyASingleMessageOvertakesItsAnswer(t *testing.T) {
	t.Parallel()
	// Each number is the count of messages in a send, so 0 stands for an answer.
	for _, test := range []struct{ batch, want []int }{
		{[]int{0, 1}, []int{1, 0}},
		{[]int{1, 0}, []int{1, 0}},
		{[]int{1, 2}, []int{1, 2}},
		{[]int{0, 1, 0, 2}, []int{0, 1, 0, 2}},
	} {
		l := new(loop)
		for _, messages := range test.batch {
			index := l.conns.Alloc()
			c := l.conns.At(index)
			c.index = index
			l.sender.addToBatch(l, c, nil, messages, nil)
		}
		l.sender.putMessageFirst(l)
		var got []int
		for i, s := range l.sender.batch {
			got = append(got, int(s.Meta.messages))
			if at := l.conns.At(s.Meta.conn).batchIndex; int(at) != i {
				t.Errorf("%v: the connection of the send %d points to the send %d", test.batch, i, at)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%v: the sends have %v messages, want %v", test.batch, got, test.want)
		}
	}
}
