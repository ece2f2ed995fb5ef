package cluster

import (
	"slices"
	"testing"
)

func TestUnregisteredNodeCountsWhileItIsLinked(t *testing.T) {
	t.Parallel()
	among(t, "absent dialling mute owner", func(t *testing.T, s *surroundings) {
		registered := []Node{{Name: "absent"}}
		s.view.Store(newView(registered, registered, nil, s.links))
		if got, want := s.Peers().Others(), []string{"absent", "dialling", "owner"}; !slices.Equal(got, want) {
			t.Errorf("Others() = %q, want %q", got, want)
		}
	})
}

func TestAskReachesTheNamedNodeOrAll(t *testing.T) {
	t.Parallel()
	among(t, "absent mute", func(t *testing.T, s *surroundings) {
		for node, want := range map[string][]string{"": {"absent", "mute"}, "mute": {"mute"}} {
			if missing := s.Peers().Ask(t.Context(), node, "topic", "", nil); !slices.Equal(missing, want) {
				t.Errorf("Ask(%q) misses %q, want %q", node, missing, want)
			}
		}
	})
}

func TestCometsAndNamesakesAreNoPeers(t *testing.T) {
	t.Parallel()
	among(t, "namesake owner", func(t *testing.T, s *surroundings) {
		s.name = "namesake"
		s.view.Store(viewOf(Node{Name: "comet", Legacy: true}, Node{Name: "namesake"}, Node{Name: "owner"}))
		want := []string{"owner"}
		if members, others := s.Peers().Members(), s.Peers().Others(); !slices.Equal(members, want) || !slices.Equal(others, want) {
			t.Errorf("Members() = %q, Others() = %q, want %q", members, others, want)
		}
		if asked := s.Peers().Ask(t.Context(), "", "topic", "", func([]string) error { return errLost }); !slices.Equal(asked, want) {
			t.Errorf("Ask() asks %q, want %q", asked, want)
		}
	})
}
