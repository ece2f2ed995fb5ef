package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// tokenSource holds the current token of a subscription. It is safe for concurrent use.
type tokenSource struct {
	fetch func(context.Context) (string, error) // Config.GetToken; may be nil

	mu    sync.Mutex // is held during fetch, so that its calls do not overlap
	token string
}

func newTokenSource(cfg *Config) *tokenSource {
	return &tokenSource{fetch: cfg.GetToken, token: cfg.Token}
}

// use calls send with the current token. If the server refuses that token, and it is not new, use
// calls send again with a new one.
func (s *tokenSource) use(ctx context.Context, send func(token string) error) error {
	for refused := ""; ; {
		token, isNew, err := s.get(ctx, refused)
		if err != nil {
			return fmt.Errorf("get a token: %w", err)
		}
		// For a key that is open to everybody, an expired token makes the client anonymous.
		err = send(token)
		if isNew || s.fetch == nil || !errors.Is(err, ErrToken) && !errors.Is(err, ErrAnonymous) {
			return err
		}
		refused = token
	}
}

// get returns the current token. It first fetches a new one if there is none, or if the current
// token is the one that the server has refused.
func (s *tokenSource) get(ctx context.Context, refused string) (token string, isNew bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isNew = s.fetch != nil && (s.token == "" || s.token == refused)
	if isNew {
		if s.token, err = s.fetch(ctx); err != nil {
			s.token = ""
		}
	}
	return s.token, isNew, err
}

// discard makes the next call of use fetch a new token. It reports whether that is possible.
func (s *tokenSource) discard() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fetch != nil {
		s.token = ""
	}
	return s.fetch != nil
}
