package cluster

import "testing"

func TestRelayWaitsForNothingWithoutALinkToTheOwner(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name     string
		before   *relay
		owner    Node
		wantKept bool
	}{
		{"the key has moved", &relay{owner: "n3", live: true}, Node{Name: "n2", Weight: 1}, true},
		{"the link has gone", &relay{owner: "n2", live: true}, Node{Name: "n2", Weight: 1}, true},
		{"this node owns the key now", &relay{owner: "n2"}, Node{Name: "self", Weight: 1, Self: true}, false},
	} {
		among(t, "", func(t *testing.T, s *surroundings) {
			s.view.Store(viewOf(row.owner))
			rs := newRelays(s.localNode, openHub(t), &s.view)
			rs.shard("k").keys["k"] = row.before

			if rs.ensure("k") != nil {
				t.Errorf("%s: the caller must wait", row.name)
			}
			if _, got := rs.shard("k").keys["k"]; got != row.wantKept {
				t.Errorf("%s: the relay is kept: %t, want %t", row.name, got, row.wantKept)
			}
		})
	}
}
