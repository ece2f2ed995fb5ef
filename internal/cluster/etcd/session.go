package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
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

// registerAndRead writes or removes this process's etcd key as requested by Join or Leave, and then
// returns the etcd keys of all nodes. It reads again after each change, until a read shows the
// requested state or a request fails.
func (s *session) registerAndRead(ctx context.Context) ([]entry, error) {
	for {
		keys, err := s.read(ctx)
		if err != nil {
			return nil, err
		}
		s.startWatch()
		changed, err := s.applyRegistration(ctx, keys)
		if err != nil || !changed {
			return keys, err
		}
	}
}

// applyRegistration takes one step towards writing or removing this process's etcd key, as
// requested by Join or Leave. It reports whether it changed anything, in which case the caller must
// read the keys again.
func (s *session) applyRegistration(ctx context.Context, keys []entry) (changed bool, err error) {
	data, done := s.r.registration.Pending()
	if done == nil {
		return false, nil // Nothing is requested.
	}
	if wantsKey := data != nil; wantsKey {
		changed, err = s.ensureKey(ctx, keys, data)
	} else {
		changed, err = s.removeKey(ctx, keys)
	}
	if err == nil && !changed { // The keys that were read are as requested.
		s.r.registration.MarkApplied(done)
	}
	return changed, err
}

// ensureKey writes this process's etcd key, unless the key already exists with the current lease.
// If the key exists with an old lease, it is attached to the new lease instead of being created
// again. It thus keeps its position in the creation order, and other nodes never see it disappear
// unless etcd has expired the old lease.
func (s *session) ensureKey(ctx context.Context, keys []entry, data []byte) (changed bool, err error) {
	if s.lease == clientv3.NoLease {
		if err := s.grantLease(ctx); err != nil {
			return false, err
		}
	}
	for _, e := range keys {
		if e.key == s.r.key && e.lease == int64(s.lease) {
			return false, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	_, err = s.r.client.Put(ctx, s.r.key, string(data), clientv3.WithLease(s.lease))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		s.lease = clientv3.NoLease // The lease has expired, so the next step requests another one.
		return true, nil
	}
	return true, err
}

// removeKey removes this process's etcd key by revoking its lease. Unlike a deletion, this also
// makes a delayed write of the etcd key fail, so the etcd key cannot reappear.
func (s *session) removeKey(ctx context.Context, keys []entry) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	if s.lease != clientv3.NoLease {
		if _, err := s.r.client.Revoke(ctx, s.lease); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return false, err
		}
		s.lease = clientv3.NoLease
		return true, nil
	}
	for _, e := range keys {
		// this process has no lease, so its etcd key is left over from an earlier lease
		if e.key == s.r.key {
			_, err := s.r.client.Delete(ctx, s.r.key)
			return true, err
		}
	}
	return false, nil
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
