package registrytest

import (
	"context"
	"testing"
	"time"

	"gopush/internal/cluster"
)

// RunAndJoin runs r until the test ends. It calls r.Join with the given timeout and returns the
// result.
func RunAndJoin(t testing.TB, r cluster.Registry, wait time.Duration) error {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { r.Run(ctx, func([]cluster.Node) {}); close(ended) }()
	t.Cleanup(func() { cancel(); <-ended })
	joinCtx, stop := context.WithTimeout(ctx, wait)
	defer stop()
	return r.Join(joinCtx)
}
