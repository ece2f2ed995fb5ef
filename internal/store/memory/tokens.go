package memory

import (
	"context"
	"maps"
	"time"
)

type token struct {
	lifetime time.Duration
	expires  time.Time
}

// PutToken implements store.Tokens.
func (s *Store) PutToken(ctx context.Context, key string, hash [32]byte, lifetime time.Duration, expires time.Time) error {
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	if s.tokens[key] == nil {
		s.tokens[key] = map[[32]byte]token{}
	}
	s.tokens[key][hash] = token{lifetime, expires}
	return nil
}

// RenewToken implements store.Tokens.
func (s *Store) RenewToken(ctx context.Context, key string, hash [32]byte, now time.Time) (found bool, err error) {
	if err := s.lock(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	t, found := s.tokens[key][hash]
	if found {
		if expires := now.Add(t.lifetime); expires.After(t.expires) {
			s.tokens[key][hash] = token{t.lifetime, expires}
		}
	}
	return found, nil
}

// Token implements store.Tokens.
func (s *Store) Token(ctx context.Context, key string, hash [32]byte) (lifetime time.Duration, expires time.Time, found bool, err error) {
	if err := s.lock(ctx); err != nil {
		return 0, time.Time{}, false, err
	}
	defer s.mu.Unlock()
	t, found := s.tokens[key][hash]
	return t.lifetime, t.expires, found, nil
}

// HasTokens implements store.Tokens.
func (s *Store) HasTokens(ctx context.Context, key string) (bool, error) {
	if err := s.lock(ctx); err != nil {
		return false, err
	}
	defer s.mu.Unlock()
	return len(s.tokens[key]) > 0, nil
}

// DeleteTokens implements store.Tokens.
func (s *Store) DeleteTokens(ctx context.Context, key string, hashes ...[32]byte) (int, error) {
	if err := s.lock(ctx); err != nil {
		return 0, err
	}
	defer s.mu.Unlock()
	before := len(s.tokens[key])
	if len(hashes) == 0 {
		delete(s.tokens, key)
	}
	for _, h := range hashes {
		delete(s.tokens[key], h)
	}
	return before - len(s.tokens[key]), nil
}

// sweepTokens removes the tokens that expired more than 30 days ago.
func (s *Store) sweepTokens(now time.Time) {
	maps.DeleteFunc(s.tokens, func(_ string, tokens map[[32]byte]token) bool {
		maps.DeleteFunc(tokens, func(_ [32]byte, t token) bool { return t.expires.Before(now.Add(-retention)) })
		return len(tokens) == 0
	})
}

// IDLimit implements store.IDLimits.
func (s *Store) IDLimit(ctx context.Context) (int64, error) {
	if err := s.lock(ctx); err != nil {
		return 0, err
	}
	defer s.mu.Unlock()
	return s.highestLimit(), nil
}

func (s *Store) highestLimit() (highest int64) {
	for _, limit := range s.limits {
		highest = max(highest, limit)
	}
	return highest
}

// SetIDLimit implements store.IDLimits.
func (s *Store) SetIDLimit(ctx context.Context, node string, limit int64) error {
	if err := s.lock(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	s.setLimit(node, limit)
	return nil
}

// setLimit raises the limit of node and drops lower limits of other nodes, which no longer matter.
// Otherwise there would be an entry for every node name ever used.
func (s *Store) setLimit(node string, limit int64) {
	s.limits[node] = max(s.limits[node], limit)
	maps.DeleteFunc(s.limits, func(_ string, other int64) bool { return other < limit })
}
