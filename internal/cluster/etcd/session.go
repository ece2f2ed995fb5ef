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

	"gopush/internal/cluster/registry"
)

const (
	// settle is how long to wait for further changes, so that one read covers them all.
	settle = 20 * time.Millisecond
	// retry is the delay before another attempt after an error.
	retry = 300 * time.Millisecond
	// moment is the timeout for revoking the lease at shutdown.
	moment = time.Second
)

// session is the state of the registry's goroutine.
type session struct {
	r    *Registry
	view *registry.View

	lease   clientv3.LeaseID // 0: none
	renewed time.Time        // when the lease was granted or last renewed

	revision int64 // revision of the last read
	watch    clientv3.WatchChan
	unwatch  context.CancelFunc
}

// run calls session.round periodically and after each wake-up or watch event, until ctx ends.
func (s *session) run(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-s.r.wake:
		case told, ok := <-s.watch:
			if !ok || told.Err() != nil {
				s.stopWatch()
				pause(ctx, retry)
			}
			pause(ctx, settle)
		}
		next.Reset(s.round(ctx))
	}
}

// round reads all keys, corrects this process's registration, and reports the nodes. It returns the
// maximum delay until the next round.
func (s *session) round(ctx context.Context) time.Duration {
	err := s.logIn(ctx)
	if err == nil {
		err = s.renew(ctx)
	}
	var keys []entry
	if err == nil {
		keys, err = s.settled(ctx)
	}
	s.mayHaveEnded(err)
	if err != nil && ctx.Err() == nil {
		s.r.health.Away(s.why(err))
		s.view.Away(time.Now())
		return retry
	}
	if err != nil {
		return retry
	}
	s.r.health.Back()
	now, timeout := time.Now(), s.r.timeout.Get()
	s.view.Hold = timeout
	s.view.Back(now)
	ping := timeout/3 - rand.N(timeout/15)
	if held := s.view.Show(now, s.nodes(keys)); held > 0 {
		return min(held, ping)
	}
	return ping
}

// why adds the servers' addresses to err, and explains a timeout for operators.
func (s *session) why(err error) error {
	servers := strings.Join(s.r.c.Servers, ", ")
	if status.Code(err) == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("etcd at %s does not answer, or has no leader", servers)
	}
	return fmt.Errorf("etcd at %s: %w", servers, err)
}

// settled writes or removes this process's etcd key as requested by Join or Leave, and then returns
// all keys.
func (s *session) settled(ctx context.Context) ([]entry, error) {
	for {
		keys, err := s.read(ctx)
		if err != nil {
			return nil, err
		}
		s.startWatch()
		changed, err := s.fulfil(ctx, keys)
		if err != nil || !changed {
			return keys, err
		}
	}
}

// fulfil takes one step towards writing or removing this process's etcd key, as requested by Join
// or Leave. It reports whether it changed anything, in which case the caller must read the keys
// again.
func (s *session) fulfil(ctx context.Context, keys []entry) (changed bool, err error) {
	data, done := s.r.claim.Wanted()
	if done == nil {
		return false, nil
	}
	if data != nil {
		changed, err = s.have(ctx, keys, data)
	} else {
		changed, err = s.haveNot(ctx, keys)
	}
	if err == nil && !changed {
		s.r.claim.Fulfilled(done)
	}
	return changed, err
}

// have writes this process's etcd key, unless the key already exists with the current lease. If the
// key exists with an old lease, it is attached to the new lease instead of being created again. It
// thus keeps its position in the creation order, and other nodes never see it disappear unless etcd
// has expired the old lease.
func (s *session) have(ctx context.Context, keys []entry, data []byte) (changed bool, err error) {
	if s.lease == 0 {
		if err := s.grant(ctx); err != nil {
			return false, err
		}
	}
	for _, e := range keys {
		if e.key == s.r.key && e.lease == int64(s.lease) {
			return false, nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.limit())
	defer cancel()
	_, err = s.r.client.Put(ctx, s.r.key, string(data), clientv3.WithLease(s.lease))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		s.lease = 0
		return true, nil
	}
	return true, err
}

// haveNot removes this process's key by revoking the lease. This also makes any write that is still
// in progress fail.
func (s *session) haveNot(ctx context.Context, keys []entry) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.limit())
	defer cancel()
	if s.lease != 0 {
		if _, err := s.r.client.Revoke(ctx, s.lease); err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return false, err
		}
		s.lease = 0
		return true, nil
	}
	for _, e := range keys {
		if e.key == s.r.key { // the key belongs to an earlier lease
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
	s.watch = s.r.client.Watch(ctx, s.r.root, clientv3.WithPrefix(), clientv3.WithRev(s.revision+1))
	s.unwatch = cancel
}

func (s *session) stopWatch() {
	if s.unwatch != nil {
		s.unwatch()
	}
	s.watch, s.unwatch = nil, nil
}

// close releases the watch and the lease.
func (s *session) close() {
	s.stopWatch()
	s.giveBack()
}

// pause waits for the duration d or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
