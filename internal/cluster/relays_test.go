package cluster

import (
	"testing"
	"time"
)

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

func TestRelayIgnoresConfirmationOfFormerOwner(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		rs := newRelays(s.localNode, openHub(t), &s.view)
		rs.shard("k").keys["k"] = &relay{owner: "new"}
		rs.Followed("former", "k", 0)
		if rs.renewIfLive("new", "k") {
			t.Error("the relay is live, although the new owner has not confirmed it")
		}
	})
}

func TestOnlyLongIdleRelaysAreRemoved(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		rs, now := newRelays(s.localNode, openHub(t), &s.view), time.Now()
		for key, since := range map[string]time.Time{"in use": {}, "just idle": now, "long idle": now.Add(-time.Minute)} {
			rs.shard(key).keys[key] = &relay{idleSince: since}
			rs.removeIdle(now)
			if _, isKept := rs.shard(key).keys[key]; isKept != (key != "long idle") {
				t.Errorf("the relay that is %s is kept: %t", key, isKept)
			}
		}
	})
}
