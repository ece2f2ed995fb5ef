package redis

import (
	"cmp"
	"context"
	"time"

	"github.com/redis/rueidis"
)

// watch checks the health of Redis periodically until ctx ends.
func (s *Store) watch(ctx context.Context) {
	tick := time.NewTicker(askEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			s.ask(ctx)
		}
	}
}

// ask runs one health check, records its result, and logs any change.
func (s *Store) ask(ctx context.Context) {
	asking, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	err := s.askAll(asking)
	s.dropReplica(err)
	was := s.ill.Load()
	switch {
	case ctx.Err() != nil:
	case err != nil:
		s.ill.Store(&err)
		if was == nil {
			s.cfg.Log.Error("redis takes no stored pushes", "err", err)
		}
	case was != nil:
		s.ill.Store(nil)
		s.cfg.Log.Info("redis takes stored pushes again")
	}
}

// askAll refreshes the format entry and the state of the masters. It returns an error if some or
// all stored pushes would be refused.
func (s *Store) askAll(ctx context.Context) error {
	if s.client.Mode() != rueidis.ClientModeCluster {
		s.askMasters(ctx)
		return cmp.Or(s.readFormat(ctx), s.findLonely())
	}
	format := make(chan error, 1)
	if !s.start(func() { format <- s.readFormat(ctx) }) {
		return errClosed
	}
	out := s.askServers(ctx)
	s.out.Store(out)
	err := <-format
	if out != nil {
		return out
	}
	return cmp.Or(err, s.findLonely())
}

// Healthy implements store.Health.
func (s *Store) Healthy() error {
	if s.closed.Load() {
		return errClosed
	}
	if err := s.ill.Load(); err != nil {
		return *err
	}
	return nil
}
