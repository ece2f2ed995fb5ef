package cluster

import "testing"

func TestNodeSettlesWhenReachableOwnersSend(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		relay relay
		want  bool
	}{
		{relay{owner: "owner", live: true}, true},
		{relay{owner: "owner"}, false},
		{relay{owner: "mute"}, true},
	} {
		among(t, "mute owner", func(t *testing.T, s *surroundings) {
			k := &Keys{topology: s.topology, relays: newRelays(s.localNode, nil, &s.view)}
			k.relays.shard("k").keys["k"] = &row.relay
			if got := k.isSettled(s.view.Load().describeRing()); got != row.want {
				t.Errorf("with the relay %+v, isSettled() = %t, want %t", row.relay, got, row.want)
			}
		})
	}
}
