package redis

import (
	"cmp"
	"context"
	"time"

	"github.com/redis/rueidis"
)

// watchHealth checks the health of Redis periodically until ctx ends.
func (s *Store) watchHealth(ctx context.Context) {
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.checkHealth(ctx)
		}
	}
}

// checkHealth runs one health check, records its result, and logs any change.
func (s *Store) checkHealth(ctx context.Context) {
	probeCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := s.probeServers(probeCtx)
	s.reconnectIfReplica(err)
	previous := s.healthErr.Load()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		s.healthErr.Store(&err)
		if previous == nil {
			s.cfg.Log.Error("redis takes no stored pushes", "err", err)
		}
	case previous != nil:
		s.healthErr.Store(nil)
		s.cfg.Log.Info("redis takes stored pushes again")
	}
}

// probeServers rereads the state of the masters and the Redis hash that describes the stored data
// (see readFormat). It returns an error if Redis cannot store messages now, for some or all keys.
func (s *Store) probeServers(ctx context.Context) error {
	if s.client.Mode() != rueidis.ClientModeCluster {
		s.refreshMasters(ctx)
		return cmp.Or(s.readFormat(ctx), s.checkReplicas())
	}
	format := make(chan error, 1)
	if !s.startGoroutine(func() { format <- s.readFormat(ctx) }) {
		return errClosed
	}
	out := s.probeCluster(ctx)
	s.outage.Store(out)
	err := <-format
	if out != nil {
		return out
	}
	return cmp.Or(err, s.checkReplicas())
}

// Healthy implements store.Health.
func (s *Store) Healthy() error {
	if s.closed.Load() {
		return errClosed
	}
	if err := s.healthErr.Load(); err != nil {
		return *err
	}
	return nil
}
