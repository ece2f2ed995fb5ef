package etcd

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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
