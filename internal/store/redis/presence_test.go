package redis_test

import (
	"errors"
	"strings"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

func inCluster(name string) store.Process {
	return store.Process{Name: name, Address: name + ":6970", InCluster: true}
}

func standalone(name string) store.Process { return store.Process{Name: name, Address: name + ":6970"} }

func mustEnter(t *testing.T, s *redis.Store, p store.Process) {
	t.Helper()
	if err := s.Enter(t.Context(), p); err != nil {
		t.Fatalf("Enter(%+v) = %v, want nil", p, err)
	}
}

// wantOccupied fails the test unless Enter refuses the node p with ErrOccupied. The last argument
// is the name of the conflicting node, which the error must mention.
func wantOccupied(t *testing.T, s *redis.Store, p store.Process, by string) {
	t.Helper()
	if err := s.Enter(t.Context(), p); !errors.Is(err, store.ErrOccupied) || !strings.Contains(err.Error(), "node "+by+" at "+by+":6970") {
		t.Fatalf("Enter(%+v) = %v, want an ErrOccupied that names %s", p, err, by)
	}
}

func wantConflict(t *testing.T, s *redis.Store, want string) {
	t.Helper()
	eventually(t, "Conflict() names "+want, func() bool {
		err := s.Conflict()
		return err != nil && strings.Contains(err.Error(), want)
	})
}

// TestClusterAndStandaloneNodesExcludeEachOther checks that nodes in a cluster and standalone nodes
// cannot serve at the same time. A node that restarts can serve again even though nodes of the
// other kind are waiting.
func TestClusterAndStandaloneNodesExcludeEachOther(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name             string
		serving, joining func(string) store.Process
	}{{"in a cluster", inCluster, standalone}, {"alone", standalone, inCluster}} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			cfg := redis.Config{Addresses: []string{server.StartRedis(t).Addr}}
			first, second := mustOpen(t, cfg), mustOpen(t, cfg)
			mustEnter(t, first, test.serving("a"))
			wantOccupied(t, second, test.joining("b"), "a")
			wantConflict(t, first, "node b at b:6970")
			first.Close()
			wantOccupied(t, second, test.joining("b"), "a")
			mustEnter(t, mustOpen(t, cfg), test.serving("a"))

			cfg.Prefix = "other:"
			mustEnter(t, mustOpen(t, cfg), test.joining("c"))
		})
	}
}

// TestNodesOfOneClusterEnter checks that Enter admits all nodes of one cluster without waiting, and
// that a standalone node can serve as soon as they have closed their stores.
func TestNodesOfOneClusterEnter(t *testing.T) {
	t.Parallel()
	cfg := redis.Config{Addresses: []string{server.StartRedis(t).Addr}}
	a, b, c := mustOpen(t, cfg), mustOpen(t, cfg), mustOpen(t, cfg)
	mustEnter(t, a, inCluster("a"))
	mustEnter(t, b, inCluster("b"))
	a.Close()
	b.Close()
	mustEnter(t, c, standalone("c"))
	if err := c.Conflict(); err != nil {
		t.Errorf("Conflict() = %v, want nil", err)
	}
}

// TestStandaloneNodesReportConflict checks that two standalone nodes both serve and report the
// conflict. Neither is refused, because one node may be replacing the other.
func TestStandaloneNodesReportConflict(t *testing.T) {
	t.Parallel()
	cfg := redis.Config{Addresses: []string{server.StartRedis(t).Addr}}
	a, b := mustOpen(t, cfg), mustOpen(t, cfg)
	mustEnter(t, a, standalone("a"))
	mustEnter(t, b, standalone("b"))
	wantConflict(t, a, "node b at b:6970")
	wantConflict(t, b, "node a at a:6970")
	a.Close()
	eventually(t, "b is the only one", func() bool { return b.Conflict() == nil })
}

// A node does not serve if its Redis user may not access the Redis key in which nodes announce
// themselves, because it could not notice other nodes that use its data.
func TestEnterWithoutRights(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t, userFile)
	send(t, rawClient(t, srv.Addr), "ACL", "SETUSER", "gopush", "resetkeys", "~gopush:[^n]*")
	s := mustOpen(t, asUser(redis.Config{Addresses: []string{srv.Addr}}))
	if err := s.Enter(t.Context(), standalone("a")); err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Errorf("Enter = %v, want the refusal of Redis", err)
	}
}
