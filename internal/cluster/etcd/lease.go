package etcd

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// requestTimeout returns the timeout of one request. It leaves time to try other servers before the
// lease expires.
func (s *session) requestTimeout() time.Duration { return s.r.timeout.Get() / 4 }

// grantLease creates a lease.
func (s *session) grantLease(ctx context.Context) error {
	requestCtx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	seconds := int64((s.r.cfg.Timeout + time.Second - 1) / time.Second) // rounded up
	lease, err := s.r.client.Grant(requestCtx, seconds)
	if err != nil {
		return err
	}
	s.lease, s.renewed = lease.ID, time.Now()
	s.r.timeout.SetGranted(time.Duration(lease.TTL) * time.Second)
	return nil
}

// renewLease renews the lease if a renewal is due. If a server does not answer, renewLease
// immediately tries another server.
//
// The etcd client's own keep-alive is not used, because it waits for one server as long as the
// connection seems open. If the server's machine has died, that wait is longer than the session
// timeout.
func (s *session) renewLease(ctx context.Context) error {
	// A fifth of the timeout is less than the interval of the periodic rounds (see reconcile), so each
	// of them renews the lease, but a burst of watch events does not.
	isDue := time.Since(s.renewed) >= s.r.timeout.Get()/5
	if s.lease == clientv3.NoLease || !isDue {
		return nil
	}

	secondsLeft, err := s.renewOnce(ctx)
	if err != nil {
		secondsLeft, err = s.renewOnce(ctx) // The client takes its servers in turn.
	}
	if err != nil {
		return err
	}

	if secondsLeft <= 0 {
		s.handleLostLease() // It needs the time of the previous renewal, so that is updated afterwards.
	}
	s.renewed = time.Now()
	return nil
}

// handleLostLease records that this process's lease has ended. If it ended before its timeout, etcd
// has probably lost the leases of the other nodes too. The registry then keeps reporting the
// previously known nodes for a grace period, so that they have time to register again.
func (s *session) handleLostLease() {
	s.r.cfg.Log.Info("lost the lease in etcd; requesting a new lease")
	s.lease = clientv3.NoLease
	if time.Since(s.renewed) < s.r.timeout.Get() {
		s.reporter.MarkDataLost(time.Now())
	}
}

// renewOnce asks one server to renew the lease. It returns the remaining lifetime in seconds, which
// is not positive if the lease has ended.
func (s *session) renewOnce(ctx context.Context) (seconds int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.requestTimeout())
	defer cancel()
	stream, err := etcdserverpb.NewLeaseClient(s.r.client.ActiveConnection()).LeaseKeepAlive(ctx)
	if err != nil {
		return 0, err
	}
	if err := stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(s.lease)}); err != nil {
		return 0, err
	}
	reply, err := stream.Recv()
	if err != nil {
		return 0, err
	}
	return reply.GetTTL(), stream.CloseSend()
}

// revokeLease revokes the lease if etcd is reachable.
func (s *session) revokeLease() {
	if s.lease == clientv3.NoLease {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if _, err := s.r.client.Revoke(ctx, s.lease); err != nil {
		s.r.cfg.Log.Debug("lease in etcd ends by itself", "error", err)
	}
	s.lease = clientv3.NoLease
}
