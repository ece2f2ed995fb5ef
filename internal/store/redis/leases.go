package redis

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"gopush/internal/store"
)

var _ store.Leases = (*Store)(nil)

// leaseNames returns the Redis keys of the leases and of the cluster's secret. They share a slot
// with the ID limits, for the reason given at presenceName. No client can name them, because the
// Redis keys for the data of clients have a single letter between the prefix and the brace.
func (s *Store) leaseNames() []string {
	tag := "{" + s.limitsName() + "}"
	return []string{s.cfg.Prefix + "leases" + tag, s.cfg.Prefix + "secret" + tag}
}

// RenewLease implements store.Leases.
func (s *Store) RenewLease(ctx context.Context, l store.Lease, ttl time.Duration) error {
	if _, err := s.runScript(ctx, renewLeaseScript, s.leaseNames(), l.ID, strconv.FormatInt(ttl.Milliseconds(), 10), l.Data); err != nil {
		return fmt.Errorf("renew the lease: %w", err)
	}
	return nil
}

// EndLease implements store.Leases.
func (s *Store) EndLease(ctx context.Context, id string) error {
	if _, err := s.runScript(ctx, endLeaseScript, s.leaseNames(), id); err != nil {
		return fmt.Errorf("end the lease: %w", err)
	}
	return nil
}

// Roster implements store.Leases.
func (s *Store) Roster(ctx context.Context) (store.Roster, error) {
	reply, err := s.runScript(ctx, rosterScript, s.leaseNames())
	if err != nil {
		return store.Roster{}, fmt.Errorf("read the leases: %w", err)
	}
	texts, err := reply.AsStrSlice()
	if err != nil || len(texts)%2 != 1 {
		return store.Roster{}, fmt.Errorf("read the leases: %w: unexpected reply from Redis", store.ErrUnavailable)
	}
	roster := store.Roster{Secret: texts[0]}
	for i := 1; i < len(texts); i += 2 {
		roster.Leases = append(roster.Leases, store.Lease{ID: texts[i], Data: texts[i+1]})
	}
	return roster, nil
}

// OfferSecret implements store.Leases.
func (s *Store) OfferSecret(ctx context.Context, secret string) error {
	if _, err := s.runScript(ctx, offerSecretScript, s.leaseNames(), secret); err != nil {
		return fmt.Errorf("store the cluster's secret: %w", err)
	}
	return nil
}

// LocalIP implements store.Leases. If only some servers or Sentinels run on this machine, it
// returns the address of a connection to another machine.
func (s *Store) LocalIP() netip.Addr {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	return s.conns.localIP
}
