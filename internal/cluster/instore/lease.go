package instore

import (
	"context"
	"slices"
	"time"

	"gopush/internal/cluster/registry"
	"gopush/internal/store"
)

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

	hasLostLease := s.expectsLease() && !s.hasLease(list)
	if !hasLostLease {
		return
	}
	s.r.cfg.Log.Info("the lease of this process in the store has expired or was lost; requesting a new lease")
	s.forgetLease()
	s.reporter.MarkDataLost(now)
	if s.isStandby {
		// The wait is shorter than the session timeout for which the known nodes are still
		// reported.
		s.yieldUntil = now.Add(s.r.cfg.Timeout * 2 / 3) // see mustYield
	}
}

// expectsLease reports whether this process has written a lease, and knows nothing of its end.
func (s *session) expectsLease() bool { return !s.renewed.IsZero() }

// forgetLease makes expectsLease return false, and the next renewal due immediately.
func (s *session) forgetLease() { s.renewed = time.Time{} }

// mustYield reports whether this process is a standby that must not begin a lease yet.
//
// For example, a serves and b stands by under the same name, and the store loses both leases. If b
// registered again first, the two would swap roles. So b waits for a, but at most until yieldUntil.
func (s *session) mustYield(list store.LeaseList, now time.Time) bool {
	return now.Before(s.yieldUntil) && !s.isNameServed(list)
}

// correctLease begins or renews the lease of this process. If none is requested, it ends the lease
// instead, even one that a delayed renewal has brought back after Leave.
func (s *session) correctLease(ctx context.Context, list store.LeaseList, request registry.Request) error {
	if request.Action != registry.Add {
		if !s.hasLease(list) {
			return nil
		}
		s.forgetLease()
		return s.endLease(ctx, s.r.id)
	}

	cfg, now := &s.r.cfg, time.Now()
	// Rounds that callers have woken may follow each other closely, and need not all renew the
	// lease.
	if isFresh := now.Sub(s.renewed) < cfg.Timeout/8; isFresh {
		return nil
	}
	if s.mustYield(list, now) {
		return nil
	}

	err := s.call(ctx, func(ctx context.Context) error {
		return cfg.Store.RenewLease(ctx, store.Lease{ID: s.r.id, Data: string(request.Record)}, cfg.Timeout)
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

// isAsRequested reports whether the list has a lease of this process exactly if one is requested.
func (s *session) isAsRequested(list store.LeaseList, request registry.Request) bool {
	wantsLease := request.Action == registry.Add
	return s.hasLease(list) == wantsLease
}

func (s *session) hasLease(list store.LeaseList) bool {
	return slices.ContainsFunc(list.Leases, func(l store.Lease) bool { return l.ID == s.r.id })
}

// close ends the lease if the store is reachable.
func (s *session) close() {
	if !s.expectsLease() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if err := s.r.cfg.Store.EndLease(ctx, s.r.id); err != nil {
		s.r.cfg.Log.Debug("the lease in the store is left to expire", "error", err)
	}
}
