package postgres_test

import (
	"errors"
	"strings"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit"
)

// enter returns the store's first answer to Enter. An announcement has a short timeout, so a node
// repeats the call if it gets no answer.
func enter(t *testing.T, s *postgres.Store, p store.Process) (err error) {
	testkit.Poll(func() bool {
		err = s.Enter(t.Context(), p)
		return err == nil || errors.Is(err, store.ErrOccupied)
	})
	return err
}

func waitForConflict(t *testing.T, s *postgres.Store, want string) {
	t.Helper()
	testkit.Eventually(t, "Conflict() says "+want, func() bool {
		err := s.Conflict()
		return err != nil && strings.Contains(err.Error(), want) && s.ForeignNodes() == 1
	})
}

func TestNodeOfAnotherKindMustWait(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, second store.Process
		want          string
	}{
		"standalone beside a cluster": {first: store.Process{InCluster: true}, want: "set cluster.registry here, too, or another postgres.schema"},
		"cluster beside a standalone": {second: store.Process{InCluster: true}, want: "set cluster.registry there"},
		"two kinds of registry": {
			first: store.Process{InCluster: true}, second: store.Process{InCluster: true, UsesLeases: true},
			want: "another kind of cluster.registry",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := postgres.Config{DB: newSchema(t)}
			a, b := openStore(t, cfg), openStore(t, cfg)
			c.first.Name, c.first.Address, c.second.Name, c.second.Address = "a", "a:6970", "b", "b:6970"
			if err := enter(t, a, c.first); err != nil {
				t.Fatal(err)
			}
			err := enter(t, b, c.second)
			if !errors.Is(err, store.ErrOccupied) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("Enter of the second node = %v, want ErrOccupied with %q", err, c.want)
			}
			testkit.Eventually(t, "the first node names the waiting node", func() bool {
				_ = b.Enter(t.Context(), c.second) // A waiting node repeats the call.
				err := a.Conflict()
				return err != nil && strings.Contains(err.Error(), "node b at b:6970") && strings.Contains(err.Error(), "does not serve")
			})
		})
	}
}

func TestStandaloneNodesServeAndReportEachOther(t *testing.T) {
	t.Parallel()
	cfg := postgres.Config{DB: newSchema(t)}
	a, b := openStore(t, cfg), openStore(t, cfg)
	if err := errors.Join(
		enter(t, a, store.Process{Name: "a", Address: "a:6970"}),
		enter(t, b, store.Process{Name: "b", Address: "b:6970"}),
	); err != nil {
		t.Fatal(err)
	}
	waitForConflict(t, a, "node b at b:6970")
	waitForConflict(t, b, "node a at a:6970")
	a.Close()
	testkit.Eventually(t, "b is the only node", func() bool { return b.Conflict() == nil })
}

func TestIdentityBelongsToSchema(t *testing.T) {
	t.Parallel()
	cfg := postgres.Config{DB: newSchema(t)}
	a, b, other := openStore(t, cfg), openStore(t, cfg), openStore(t, postgres.Config{DB: newSchema(t)})
	if a.Identity() == "" || a.Identity() != b.Identity() || a.Identity() == other.Identity() {
		t.Errorf("the identities are %q and %q in one schema, and %q in another", a.Identity(), b.Identity(), other.Identity())
	}
	if a.Created() == 0 || a.Created() != b.Created() {
		t.Errorf("Created() = %d and %d, want the same time", a.Created(), b.Created())
	}
	if err := errors.Join(a.Healthy(), a.CheckWrites(t.Context())); err != nil {
		t.Error(err)
	}
}
