package test

import (
	"fmt"
	"slices"
	"testing"
)

// NumberRange returns the numbers from first to last as messages.
func NumberRange(first, last int) (all []string) {
	for i := first; i <= last; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

// A client that was offline receives all messages that it missed. A new client receives the stored
// messages after its start position. Position 0 precedes all messages.
func TestCentrifugeBacklog(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		key := "backlog-" + kind.Name
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		s.PushAll(t, key, "0")
		c.ExpectMessages(key, "0")
		c.Do(CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
		s.PushAll(t, key, NumberRange(1, 400)...)
		c.Do(CentrifugeRequest{Do: "reconnect"})
		got := c.ExpectMessages(key, NumberRange(0, 400)...)
		if events := c.EventsOf("subscribed", key); len(events) != 2 || !events[1].WasRecovering || !events[1].Recovered {
			t.Errorf("subscribed as %+v, want a second time and recovered", events)
		}
		if t.Failed() {
			return
		}

		other := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		epoch := c.EventsOf("subscribed", key)[0].Epoch
		other.Do(CentrifugeRequest{Do: "subscribe", Channel: key, Since: &CentrifugePosition{Offset: got[300].Offset, Epoch: epoch}})
		other.ExpectMessages(key, NumberRange(301, 400)...)
		all := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		all.Do(CentrifugeRequest{Do: "subscribe", Channel: key, Since: &CentrifugePosition{}})
		all.ExpectMessages(key, NumberRange(0, 400)...)
		s.PushAll(t, key, "401")
		c.ExpectMessages(key, NumberRange(0, 401)...)
		other.ExpectMessages(key, NumberRange(301, 401)...)
		all.ExpectMessages(key, NumberRange(0, 401)...)
	})
}

// Clients can read stored messages in both directions and from any position.
func TestCentrifugeHistory(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *CentrifugeServer, kind CentrifugeSDK) {
		key := "history-" + kind.Name
		c := kind.Connect(t, CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		s.PushAll(t, key, NumberRange(0, 9)...)
		events := c.ExpectMessages(key, NumberRange(0, 9)...)
		epoch := c.EventsOf("subscribed", key)[0].Epoch
		if t.Failed() {
			return
		}
		at := func(i int) *CentrifugePosition { return &CentrifugePosition{Offset: events[i].Offset, Epoch: epoch} }
		backwards := slices.Clone(NumberRange(0, 9))
		slices.Reverse(backwards)
		for _, tt := range []struct {
			name    string
			request CentrifugeRequest
			want    []string
		}{
			{"the position only", CentrifugeRequest{}, nil},
			{"everything", CentrifugeRequest{Limit: -1}, NumberRange(0, 9)},
			{"the first", CentrifugeRequest{Limit: 3}, NumberRange(0, 2)},
			{"the last", CentrifugeRequest{Limit: 3, Reverse: true}, backwards[:3]},
			{"after a position", CentrifugeRequest{Limit: 3, Since: at(4)}, NumberRange(5, 7)},
			{"all after a position", CentrifugeRequest{Limit: -1, Since: at(4)}, NumberRange(5, 9)},
			{"before a position", CentrifugeRequest{Limit: 3, Since: at(4), Reverse: true}, backwards[6:9]},
			{"after the last", CentrifugeRequest{Limit: -1, Since: at(9)}, nil},
		} {
			tt.request.Do, tt.request.Channel = "history", key
			got := c.Ask(tt.request)
			if got.Code != 0 || !slices.Equal(DataOf(got.Publications), tt.want) || got.Offset != events[9].Offset || got.Epoch != epoch {
				t.Errorf("%s: got %s, want %v and the position %d %q", tt.name, got.Line, tt.want, events[9].Offset, epoch)
			}
		}
	})
}
