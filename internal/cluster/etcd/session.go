package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster/registry"
)

const (
	// debounceDelay is how long to wait for further changes, so that one read covers them all.
	debounceDelay = 20 * time.Millisecond
	// retryDelay is the delay before another attempt after an error.
	retryDelay = 300 * time.Millisecond
	// shutdownTimeout is the timeout for revoking the lease at shutdown.
	shutdownTimeout = time.Second
)

// session is the state of the registry's goroutine.
type session struct {
	r        *Registry
	reporter *registry.Reporter

	lease   clientv3.LeaseID // the lease of this process, or clientv3.NoLease
	renewed time.Time        // when the lease was granted or last renewed

	revision    int64 // revision of the last read
	watch       clientv3.WatchChan
	cancelWatch context.CancelFunc
}

// run calls session.reconcile periodically and after each wake-up or watch event, until ctx ends.
func (s *session) run(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-s.r.requests.Woken():
		case event, ok := <-s.watch:
			if !ok || event.Err() != nil {
				s.stopWatch()
				sleep.For(ctx, retryDelay)
			}
			sleep.For(ctx, debounceDelay)
		}
		next.Reset(s.reconcile(ctx))
	}
}

// reconcile reads the etcd keys of all nodes, corrects this process's registration, and reports the
// nodes. It returns the maximum delay until it must be called again.
func (s *session) reconcile(ctx context.Context) time.Duration {
	keys, err := s.synchronize(ctx)
	if err != nil {
		s.dropRejectedToken(err)
		if ctx.Err() == nil {
			s.r.health.MarkDown(s.describeError(err))
			s.reporter.MarkDown(time.Now())
		}
		return retryDelay
	}

	s.r.health.MarkUp()
	now, timeout := time.Now(), s.r.timeout.Get()
	s.reporter.GracePeriod = timeout
	s.reporter.MarkUp(now)
	// Each of these rounds also renews the lease. The jitter keeps the nodes from reading all at once.
	maxJitter := timeout / 15
	readInterval := timeout/3 - rand.N(maxJitter)
	if graceLeft := s.reporter.Update(now, s.nodes(keys)); graceLeft > 0 {
		return min(graceLeft, readInterval)
	}
	return readInterval
}

// synchronize brings this process's lease and etcd key up to date, and returns the etcd keys of all
// nodes.
func (s *session) synchronize(ctx context.Context) ([]entry, error) {
	if err := s.logIn(ctx); err != nil {
		return nil, err
	}
	if err := s.renewLease(ctx); err != nil {
		return nil, err
	}
	return s.registerAndRead(ctx)
}

// describeError adds the servers' addresses to err, and explains a timeout for operators.
func (s *session) describeError(err error) error {
	servers := strings.Join(s.r.cfg.Servers, ", ")
	if isTimeout(err) {
		return fmt.Errorf("etcd at %s does not answer, or has no leader", servers)
	}
	return fmt.Errorf("etcd at %s: %w", servers, err)
}

// isTimeout reports whether err means that etcd did not answer in time.
func isTimeout(err error) bool {
	return status.Code(err) == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded)
}

// startWatch starts to watch for changes after the last read, unless a watch is already running.
func (s *session) startWatch() {
	if s.watch != nil {
		return
	}
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(context.Background()))
	// Watch blocks until etcd confirms the watch, which it may never do. A watch that is cancelled
	// closes its channel, and is then started again.
	giveUp := time.AfterFunc(s.requestTimeout(), cancel)
	defer giveUp.Stop()
	s.watch = s.r.client.Watch(ctx, s.r.root, clientv3.WithPrefix(), clientv3.WithRev(s.revision+1))
	s.cancelWatch = cancel
}

func (s *session) stopWatch() {
	if s.cancelWatch != nil {
		s.cancelWatch()
	}
	s.watch, s.cancelWatch = nil, nil
}

// close releases the watch and the lease.
func (s *session) close() {
	s.stopWatch()
	s.revokeLease()
}
