package message_test

import (
	"testing"
	"time"

	"gopush/internal/message"
)

func TestGapIsAPredecessorThatTheReaderLacks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		found []message.Message
		want  bool
	}{
		{nil, false},
		{[]message.Message{{ID: 12, Prev: 4}, {ID: 16, Prev: 12}}, false},
		{[]message.Message{{ID: 16, Prev: 12}}, true},
		{[]message.Message{{ID: 12, Prev: 8}, {ID: 20, Prev: 16}}, true},
	} {
		if got := message.HasGap(c.found, 8); got != c.want {
			t.Errorf("HasGap(%+v, 8) = %t, want %t", c.found, got, c.want)
		}
	}
}

func TestOnlyALaterRequestOvertakesARead(t *testing.T) {
	t.Parallel()
	seen := time.Unix(100, 0)
	for asOf, want := range map[time.Time]bool{{}: false, time.Unix(99, 0): true, seen: false} {
		read := message.GroupRead{AsOf: asOf}
		if got := read.IsOvertaken(seen); got != want {
			t.Errorf("IsOvertaken() of a read as of %v = %t, want %t", asOf, got, want)
		}
	}
}

func TestClientsSkipTheControlMessagesOfStreams(t *testing.T) {
	t.Parallel()
	marked := &message.Meta{Stream: message.StreamMark{Kind: message.StreamNext, Before: 4}}
	for _, c := range []struct {
		meta      *message.Meta
		payload   string
		isControl bool
		prev      int64
	}{
		{nil, "", false, 8},
		{marked, "data", false, 4},
		{marked, "", true, 4},
	} {
		m := message.Message{Prev: 8, Meta: c.meta, Payload: []byte(c.payload)}
		if got := m.IsControl(); got != c.isControl {
			t.Errorf("IsControl() of %+v = %t, want %t", m, got, c.isControl)
		}
		if got := m.VisiblePrev(); got != c.prev {
			t.Errorf("VisiblePrev() of %+v = %d, want %d", m, got, c.prev)
		}
	}
}
