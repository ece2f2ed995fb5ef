package instore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/cluster/registry"
	"gopush/internal/store"
)

const (
	// maxReadInterval limits the time between two reads of the leases.
	maxReadInterval = time.Second
	// retryDelay limits the delay before another attempt after an error.
	retryDelay = 300 * time.Millisecond
	// shutdownTimeout is the timeout for ending the lease at shutdown.
	shutdownTimeout = time.Second
)

// session is the state of the registry's goroutine.
type session struct {
	r        *Registry
	reporter registry.Reporter

	hasEndedFormerLeases bool      // endFormerLeases has succeeded; it is needed only once
	renewed              time.Time // when the lease was last renewed; zero if this process has no lease
	isStandby            bool      // at the last read, another process served under this node's name
	// yieldUntil is set when this process is a standby and has lost its lease. Until that time, it
	// begins no new lease unless the serving process has registered again, so that the two
	// processes do not swap roles.
	yieldUntil time.Time
}

// run calls reconcile periodically and after each wake-up, until ctx ends.
func (s *session) run(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-s.r.requests.Woken():
		}
		next.Reset(s.reconcile(ctx))
	}
}

// reconcile brings the secret and this process's lease in the store up to date, and reports the
// nodes. It returns the maximum delay until it must be called again.
func (s *session) reconcile(ctx context.Context) time.Duration {
	// The interval leaves time for several attempts to renew the lease before it expires.
	started, interval := time.Now(), min(maxReadInterval, s.r.cfg.Timeout/6)
	list, err := s.read(ctx)
	// The request is fetched after the read, which may have taken long, because a Join that was
	// cancelled meanwhile must not begin a lease.
	record, done := s.r.registration.Pending()
	if err == nil {
		list, err = s.synchronize(ctx, list, record)
	}
	if err != nil {
		if ctx.Err() == nil {
			s.r.health.MarkDown(err)
			s.reporter.MarkDown(started)
		}
		return min(retryDelay, interval)
	}
	s.r.health.MarkUp()
	s.reporter.MarkUp(time.Now())

	serving := s.r.servingProcesses(list.Leases)
	own := indexOf(serving, s.r.cfg.Node.Name)
	s.isStandby = own >= 0 && !serving[own].Self
	addressErr := checkAddresses(process{s.r.cfg.Node, s.r.cfg.Host}, serving)
	s.r.addressErr.Store(&addressErr)
	hasRequest := done != nil
	if hasRequest && s.isAsRequested(list, record) {
		s.r.registration.MarkApplied(done)
	}
	s.reporter.Update(time.Now(), nodesOf(serving))
	// reporter.Update may have blocked while connecting to new nodes. That time is subtracted, so
	// that it does not delay the next renewal.
	minPause := interval / 10
	return max(interval-time.Since(started), minPause)
}

// synchronize writes the secret and the lease if the given lease list shows that this is necessary,
// and returns the resulting lease list. If record is nil, it ends any lease that this process has.
func (s *session) synchronize(ctx context.Context, list store.LeaseList, record []byte) (_ store.LeaseList, err error) {
	if !s.hasEndedFormerLeases {
		if list.Leases, err = s.endFormerLeases(ctx, list.Leases); err != nil {
			return list, err
		}
		s.hasEndedFormerLeases = true
	}
	s.detectLoss(list)
	offer := s.r.secrets.offerFor(list.Secret, time.Now())
	if offer != "" {
		if err := s.call(ctx, func(ctx context.Context) error { return s.r.cfg.Store.OfferSecret(ctx, offer) }); err != nil {
			return list, err
		}
	}
	if err := s.correctLease(ctx, list, record); err != nil {
		return list, err
	}
	// A mere renewal leaves the list as it is, and needs no second read.
	mayHaveChanged := offer != "" || !s.isAsRequested(list, record)
	if mayHaveChanged {
		if list, err = s.read(ctx); err != nil {
			return list, err
		}
	}
	return list, s.r.secrets.adopt(list.Secret, s.r.cfg.Log)
}

// endFormerLeases ends the leases of processes that had this node's name, machine and addresses,
// and returns the other leases. Such a process has died, because this process listens at its
// addresses now. A node that restarts after a crash thus need not wait for its former lease to
// expire.
func (s *session) endFormerLeases(ctx context.Context, leases []store.Lease) (others []store.Lease, err error) {
	for _, l := range leases {
		if !s.isPredecessor(l) {
			others = append(others, l)
			continue
		}
		if err := s.endLease(ctx, l.ID); err != nil {
			return nil, err
		}
	}
	return others, nil
}

// isPredecessor reports whether l describes a process with this node's name, machine and addresses.
func (s *session) isPredecessor(l store.Lease) bool {
	p, err := decodeLease(l)
	if err != nil {
		return false
	}
	cfg := &s.r.cfg
	return p.Name == cfg.Node.Name && p.host == cfg.Host && slices.Equal(p.Admin, cfg.Node.Admin)
}

// detectLoss checks whether the store has lost this process's lease or the secret. The other nodes
// have then probably lost their leases too, and get time to register again.
func (s *session) detectLoss(list store.LeaseList) {
	now := time.Now()
	if s.r.secrets.isMissingFrom(list) {
		s.r.cfg.Log.Warn("the store has lost the secret of the cluster: this node writes it back")
		s.reporter.MarkDataLost(now)
	}
	if s.renewed.IsZero() || s.hasLease(list) {
		return
	}
	s.r.cfg.Log.Info("the lease of this process in the store has expired or was lost; requesting a new lease")
	s.renewed = time.Time{}
	s.reporter.MarkDataLost(now)
	if s.isStandby {
		// The wait is shorter than the session timeout for which the known nodes are still reported.
		s.yieldUntil = now.Add(s.r.cfg.Timeout * 2 / 3)
	}
}

// correctLease begins or renews the lease of this process. If record is nil, it ends the lease
// instead, even one that a delayed renewal has brought back after Leave.
func (s *session) correctLease(ctx context.Context, list store.LeaseList, record []byte) error {
	if record == nil {
		if !s.hasLease(list) {
			return nil
		}
		s.renewed = time.Time{}
		return s.endLease(ctx, s.r.id)
	}

	cfg, now := &s.r.cfg, time.Now()
	// Rounds that callers have woken may follow each other closely, and need not all renew the lease.
	if isFresh := now.Sub(s.renewed) < cfg.Timeout/8; isFresh {
		return nil
	}
	// A standby lets the serving process register first.
	if now.Before(s.yieldUntil) && !s.isNameServed(list) {
		return nil
	}

	err := s.call(ctx, func(ctx context.Context) error {
		return cfg.Store.RenewLease(ctx, store.Lease{ID: s.r.id, Data: string(record)}, cfg.Timeout)
	})
	if err == nil {
		s.renewed, s.yieldUntil = now, time.Time{}
	}
	return err
}

func (s *session) endLease(ctx context.Context, id string) error {
	return s.call(ctx, func(ctx context.Context) error { return s.r.cfg.Store.EndLease(ctx, id) })
}

// isNameServed reports whether any process has a lease under this node's name.
func (s *session) isNameServed(list store.LeaseList) bool {
	return indexOf(s.r.servingProcesses(list.Leases), s.r.cfg.Node.Name) >= 0
}

// isAsRequested reports whether the list shows what Join or Leave has requested: a lease of this
// process if there is a record to register, and no lease if record is nil.
func (s *session) isAsRequested(list store.LeaseList, record []byte) bool {
	wantsLease := record != nil
	return s.hasLease(list) == wantsLease
}

func (s *session) hasLease(list store.LeaseList) bool {
	return slices.ContainsFunc(list.Leases, func(l store.Lease) bool { return l.ID == s.r.id })
}

func (s *session) read(ctx context.Context) (list store.LeaseList, err error) {
	err = s.call(ctx, func(ctx context.Context) (err error) {
		list, err = s.r.cfg.Store.ListLeases(ctx)
		return err
	})
	return list, err
}

// call makes one request to the store. The timeout leaves time for another attempt, perhaps on
// another server, before the lease expires.
func (s *session) call(ctx context.Context, request func(context.Context) error) error {
	// A quarter of the session timeout, but a short session gets up to half, to allow one second.
	timeout := max(s.r.cfg.Timeout/4, min(s.r.cfg.Timeout/2, time.Second))
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := request(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the store did not answer within %v: %w", timeout, err)
	}
	return err
}

// close ends the lease if the store is reachable.
func (s *session) close() {
	if s.renewed.IsZero() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if err := s.r.cfg.Store.EndLease(ctx, s.r.id); err != nil {
		s.r.cfg.Log.Debug("the lease in the store is left to expire", "error", err)
	}
}
