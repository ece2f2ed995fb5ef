package clients

import (
	"slices"
	"testing"

	"gopush/internal/testkit"
)

// A client that was offline receives all messages that it missed. A new client receives the stored
// messages after its start position. Position 0 precedes all messages.
func TestCentrifugeBacklog(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		key := "backlog-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		s.PushAll(t, key, "0")
		c.ExpectMessages(key, "0")
		c.Do(testkit.CentrifugeRequest{Do: "disconnect"})
		c.Next("disconnected", "")
		s.PushAll(t, key, testkit.NumberRange(1, 400)...)
		c.Do(testkit.CentrifugeRequest{Do: "reconnect"})
		got := c.ExpectMessages(key, testkit.NumberRange(0, 400)...)
		if events := c.EventsOf("subscribed", key); len(events) != 2 || !events[1].WasRecovering || !events[1].Recovered {
			t.Errorf("subscribed as %+v, want a second time and recovered", events)
		}
		if t.Failed() {
			return
		}

		other := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		epoch := c.EventsOf("subscribed", key)[0].Epoch
		other.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Since: &testkit.CentrifugePosition{Offset: got[300].Offset, Epoch: epoch}})
		other.ExpectMessages(key, testkit.NumberRange(301, 400)...)
		all := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		all.Do(testkit.CentrifugeRequest{Do: "subscribe", Channel: key, Since: &testkit.CentrifugePosition{}})
		all.ExpectMessages(key, testkit.NumberRange(0, 400)...)
		s.PushAll(t, key, "401")
		c.ExpectMessages(key, testkit.NumberRange(0, 401)...)
		other.ExpectMessages(key, testkit.NumberRange(301, 401)...)
		all.ExpectMessages(key, testkit.NumberRange(0, 401)...)
	})
}

// Clients can read stored messages in both directions and from any position.
func TestCentrifugeHistory(t *testing.T) {
	forEachCentrifugePair(t, "", func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK) {
		key := "history-" + kind.Name
		c := kind.Connect(t, testkit.CentrifugeRequest{URL: s.Addr})
		c.Subscribe(key)
		s.PushAll(t, key, testkit.NumberRange(0, 9)...)
		events := c.ExpectMessages(key, testkit.NumberRange(0, 9)...)
		epoch := c.EventsOf("subscribed", key)[0].Epoch
		if t.Failed() {
			return
		}
		at := func(i int) *testkit.CentrifugePosition {
			return &testkit.CentrifugePosition{Offset: events[i].Offset, Epoch: epoch}
		}
		backwards := slices.Clone(testkit.NumberRange(0, 9))
		slices.Reverse(backwards)
		for _, tt := range []struct {
			name    string
			request testkit.CentrifugeRequest
			want    []string
		}{
			{"the position only", testkit.CentrifugeRequest{}, nil},
			{"everything", testkit.CentrifugeRequest{Limit: -1}, testkit.NumberRange(0, 9)},
			{"the first", testkit.CentrifugeRequest{Limit: 3}, testkit.NumberRange(0, 2)},
			{"the last", testkit.CentrifugeRequest{Limit: 3, Reverse: true}, backwards[:3]},
			{"after a position", testkit.CentrifugeRequest{Limit: 3, Since: at(4)}, testkit.NumberRange(5, 7)},
			{"all after a position", testkit.CentrifugeRequest{Limit: -1, Since: at(4)}, testkit.NumberRange(5, 9)},
			{"before a position", testkit.CentrifugeRequest{Limit: 3, Since: at(4), Reverse: true}, backwards[6:9]},
			{"after the last", testkit.CentrifugeRequest{Limit: -1, Since: at(9)}, nil},
		} {
			tt.request.Do, tt.request.Channel = "history", key
			got := c.Ask(tt.request)
			if got.Code != 0 || !slices.Equal(testkit.DataOf(got.Publications), tt.want) || got.Offset != events[9].Offset || got.Epoch != epoch {
				t.Errorf("%s: got %s, want %v and the position %d %q", tt.name, got.Line, tt.want, events[9].Offset, epoch)
			}
		}
	})
}
