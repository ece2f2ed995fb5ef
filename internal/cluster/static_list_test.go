package cluster

import (
	"slices"
	"strings"
	"testing"

	"gopush/internal/cluster/link"
)

// ownEntry is a StaticRegistry that lists this node with the weight 2, and the node n2.
type ownEntry struct {
	StaticRegistry
	addr     string
	conflict error
}

func (e *ownEntry) Weight() int           { return 2 }
func (e *ownEntry) ListedAddrs() []string { return []string{e.addr} }
func (e *ownEntry) ListedNodes() []Node {
	return []Node{{Name: "n2", Weight: 1, Admin: []string{"b:1"}}}
}

func (e *ownEntry) SetNameConflict(err error) (was error) {
	was, e.conflict = e.conflict, err
	return was
}

func TestStaticListIsFormattedLikeItsSetting(t *testing.T) {
	t.Parallel()
	list := staticList{&localNode{name: "n1"}, &ownEntry{addr: "a:1"}}
	if got, want := list.format(), "n1=a:1*2,n2=b:1"; got != want {
		t.Errorf("format() = %q, want %q", got, want)
	}
}

func TestHelloListsOnlyTheOwnersThatFit(t *testing.T) {
	t.Parallel()
	list := staticList{registry: new(ownEntry)}
	var h link.Hello
	list.addToHello(&h, slices.Repeat([]Node{{Name: strings.Repeat("n", 1000)}}, 10))
	if got := len(h.Owners); got != 4 {
		t.Errorf("the Hello lists %d owners, want 4", got)
	}
}

func TestBeginningAndEndOfNameConflictAreLogged(t *testing.T) {
	t.Parallel()
	among(t, "", func(t *testing.T, s *surroundings) {
		s.start(t, link.Hello{Name: "self", Instance: "another process"})
		entry := new(ownEntry)
		s.list.registry = entry
		for i, step := range []struct{ addr, wantLevel string }{{"absent", ""}, {"self", "ERROR"}, {"self", ""}, {"absent", "INFO"}} {
			log := s.captureLog()
			entry.addr = step.addr
			s.list.checkNameConflict(t.Context())

			_, rest, _ := strings.Cut(log.String(), "level=")
			if level, _, _ := strings.Cut(rest, " "); level != step.wantLevel {
				t.Errorf("step %d logs %q, want the level %q", i, log, step.wantLevel)
			}
		}
	})
}

func TestStaticListAllowsItsNodesAndTheOwnName(t *testing.T) {
	t.Parallel()
	list := staticList{&localNode{name: "n1"}, new(ownEntry)}
	for name, want := range map[string]bool{"n1": true, "n2": true, "n3": false} {
		if got := list.allows(name); got != want {
			t.Errorf("allows(%s) = %t, want %t", name, got, want)
		}
	}
}

func TestStaticListOverridesAdvertisedAddresses(t *testing.T) {
	t.Parallel()
	list := staticList{registry: new(ownEntry)}
	for name, want := range map[string][]string{"n2": {"b:1"}, "n3": {"advertised:1"}} {
		if got := list.addresses(name, []string{"advertised:1"}); !slices.Equal(got, want) {
			t.Errorf("addresses(%s) = %q, want %q", name, got, want)
		}
	}
}
