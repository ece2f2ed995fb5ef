package test

import (
	"fmt"
	"slices"
	"testing"
)

// numberRange returns the numbers from first to last as messages.
func numberRange(first, last int) (all []string) {
	for i := first; i <= last; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}

// A client that was offline receives all messages that it missed. A new client receives the stored
// messages after its start position. Position 0 precedes all messages.
func TestCentrifugeBacklog(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		key := "backlog-" + kind.name
		c := kind.connect(t, centrifugeRequest{URL: s.addr})
		c.subscribe(key)
		s.pushAll(t, key, "0")
		c.expectMessages(key, "0")
		c.do(centrifugeRequest{Do: "disconnect"})
		c.next("disconnected", "")
		s.pushAll(t, key, numberRange(1, 400)...)
		c.do(centrifugeRequest{Do: "reconnect"})
		got := c.expectMessages(key, numberRange(0, 400)...)
		if events := c.eventsOf("subscribed", key); len(events) != 2 || !events[1].WasRecovering || !events[1].Recovered {
			t.Errorf("subscribed as %+v, want a second time and recovered", events)
		}
		if t.Failed() {
			return
		}

		other := kind.connect(t, centrifugeRequest{URL: s.addr})
		epoch := c.eventsOf("subscribed", key)[0].Epoch
		other.do(centrifugeRequest{Do: "subscribe", Channel: key, Since: &centrifugePosition{Offset: got[300].Offset, Epoch: epoch}})
		other.expectMessages(key, numberRange(301, 400)...)
		all := kind.connect(t, centrifugeRequest{URL: s.addr})
		all.do(centrifugeRequest{Do: "subscribe", Channel: key, Since: &centrifugePosition{}})
		all.expectMessages(key, numberRange(0, 400)...)
		s.pushAll(t, key, "401")
		c.expectMessages(key, numberRange(0, 401)...)
		other.expectMessages(key, numberRange(301, 401)...)
		all.expectMessages(key, numberRange(0, 401)...)
	})
}

// Clients can read stored messages in both directions and from any position.
func TestCentrifugeHistory(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *centrifugeServer, kind centrifugeSDK) {
		key := "history-" + kind.name
		c := kind.connect(t, centrifugeRequest{URL: s.addr})
		c.subscribe(key)
		s.pushAll(t, key, numberRange(0, 9)...)
		events := c.expectMessages(key, numberRange(0, 9)...)
		epoch := c.eventsOf("subscribed", key)[0].Epoch
		if t.Failed() {
			return
		}
		at := func(i int) *centrifugePosition { return &centrifugePosition{Offset: events[i].Offset, Epoch: epoch} }
		backwards := slices.Clone(numberRange(0, 9))
		slices.Reverse(backwards)
		for _, tt := range []struct {
			name    string
			request centrifugeRequest
			want    []string
		}{
			{"the position only", centrifugeRequest{}, nil},
			{"everything", centrifugeRequest{Limit: -1}, numberRange(0, 9)},
			{"the first", centrifugeRequest{Limit: 3}, numberRange(0, 2)},
			{"the last", centrifugeRequest{Limit: 3, Reverse: true}, backwards[:3]},
			{"after a position", centrifugeRequest{Limit: 3, Since: at(4)}, numberRange(5, 7)},
			{"all after a position", centrifugeRequest{Limit: -1, Since: at(4)}, numberRange(5, 9)},
			{"before a position", centrifugeRequest{Limit: 3, Since: at(4), Reverse: true}, backwards[6:9]},
			{"after the last", centrifugeRequest{Limit: -1, Since: at(9)}, nil},
		} {
			tt.request.Do, tt.request.Channel = "history", key
			got := c.ask(tt.request)
			if got.Code != 0 || !slices.Equal(dataOf(got.Publications), tt.want) || got.Offset != events[9].Offset || got.Epoch != epoch {
				t.Errorf("%s: got %s, want %v and the position %d %q", tt.name, got.line, tt.want, events[9].Offset, epoch)
			}
		}
	})
}
