package receipts

import (
	"testing"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// The stream is created and closed without data, and has exactly as many appends as are counted.
func TestUnreadCountsOnlyTheDataOfAStream(t *testing.T) {
	f := newFixture(t)
	const appends = int(shortCount)
	for i := range appends + 2 {
		m := message.Message{Key: "k", ID: int64(i + 1), Prev: int64(i), Expires: message.Never}
		m.Meta = &message.Meta{Stream: message.StreamMark{Kind: message.StreamNext}}
		if i > 1 {
			m.Meta.Stream.Before = m.Prev
		}
		if i == 0 {
			m.Meta.Stream.Kind = message.StreamBegin
		} else if i <= appends {
			m.Payload = []byte("x")
		}
		if err := f.memory.Append(t.Context(), []store.Entry{{Message: m}})[0]; err != nil {
			t.Fatal(err)
		}
	}
	got := []Receipt{{}, {Acknowledged: int64(appends + 1)}}
	hub, err := channel.Open(t.Context(), channel.Config{Store: f.memory})
	if err != nil {
		t.Fatal(err)
	}
	err = newCounter(hub).count(t.Context(), "k", got, shortCount)
	if err != nil || got[0].Unread != appends || got[0].MoreUnread || got[1].Unread != 0 {
		t.Errorf("got %+v, %v; want exactly %d unread at the start, and none after the last append", got, err, appends)
	}
}
