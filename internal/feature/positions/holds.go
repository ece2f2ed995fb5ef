package positions

import (
	"context"
	"slices"
	"sync"
)

// holds tracks the operations in progress that may create a position or a subscription, so that a
// removal can wait for them before it deletes anything.
type holds struct {
	mu     sync.Mutex
	byUser map[string][]*hold
}

type hold struct {
	key      string
	released chan struct{}
}

// Hold delays every removal of user from key until the returned function is called, which must
// happen once. It is for operations that may create a position or a Web Push subscription. Hold does
// not block, and does nothing if user is empty.
func (s *Service) Hold(key, user string) (release func()) {
	if user == "" {
		return func() {}
	}
	hs, h := &s.holds, &hold{key, make(chan struct{})}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.byUser[user] = append(hs.byUser[user], h)
	return func() { hs.release(user, h) }
}

func (hs *holds) release(user string, h *hold) {
	close(h.released)
	hs.mu.Lock()
	defer hs.mu.Unlock()
	hs.byUser[user] = slices.DeleteFunc(hs.byUser[user], func(other *hold) bool { return other == h })
	if len(hs.byUser[user]) == 0 {
		delete(hs.byUser, user)
	}
}

// await waits for the current holds that concern r.
func (hs *holds) await(ctx context.Context, r removal) error {
	hs.mu.Lock()
	current := slices.Clone(hs.byUser[r.User])
	hs.mu.Unlock()
	for _, h := range current {
		if r.Key == "" || r.Key == h.key {
			if err := awaitClose(ctx, h.released); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitClose waits until c is closed or ctx ends.
func awaitClose(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
