package etcd

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

func TestFirstRegistrationOfANameServes(t *testing.T) {
	t.Parallel()
	s := &session{r: &Registry{root: "/nodes/", cfg: Config{Log: slog.New(slog.DiscardHandler)}}}
	nodes := s.nodes([]entry{
		{key: "/nodes/n1/b", lease: 1, value: []byte(`{"rpc":["10.0.0.1:6970"],"weight":1}`)},
		{key: "/nodes/n1/a", lease: 2, value: []byte(`{"rpc":["10.0.0.2:6970"],"weight":1}`)},
	})
	if len(nodes) != 1 || !slices.Equal(nodes[0].Admin, []string{"10.0.0.1:6970"}) {
		t.Errorf("the nodes are %+v, want only the one at 10.0.0.1", nodes)
	}
}

func TestTimeoutIsExplained(t *testing.T) {
	t.Parallel()
	s := &session{r: new(Registry)}
	for failure, want := range map[error]string{
		context.DeadlineExceeded:                       "does not answer, or has no leader",
		status.Error(codes.DeadlineExceeded, "late"):   "does not answer, or has no leader",
		status.Error(codes.PermissionDenied, "denied"): "denied",
	} {
		if got := s.describeError(failure); !strings.Contains(got.Error(), want) {
			t.Errorf("describeError(%q) = %q, want %q", failure, got, want)
		}
	}
}

// If a lease ends before its timeout, etcd has probably lost the leases of the other nodes too.
func TestOnlyEarlyLossOfTheLeaseKeepsMissingNodes(t *testing.T) {
	t.Parallel()
	const timeout = time.Hour
	log := slog.New(slog.DiscardHandler)
	for age, want := range map[time.Duration]int{timeout / 2: 1, 2 * timeout: 0} {
		var nodes []cluster.Node
		s := &session{
			r:        &Registry{cfg: Config{Log: log}, timeout: registry.NewTimeout(timeout, log)},
			reporter: &registry.Reporter{GracePeriod: timeout, OnChange: func(n []cluster.Node) { nodes = n }},
			renewed:  time.Now().Add(-age),
		}
		s.reporter.Update(time.Now(), []cluster.Node{{Name: "n2"}})

		s.handleLostLease()
		s.reporter.Update(time.Now(), nil)

		if len(nodes) != want {
			t.Errorf("after the loss of a lease that was renewed %v ago, %d nodes are reported, want %d", age, len(nodes), want)
		}
	}
}
