package registry

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// Health tracks whether a registry is reachable, and logs each change. It is safe for concurrent
// use.
type Health struct {
	log *slog.Logger

	mu        sync.Mutex
	downSince time.Time // start of the outage; zero while the registry is reachable
	lastErr   error     // the last error; may be nil
}

// NewHealth returns the Health of a registry that has not been reached yet. Failures before the
// first MarkUp are not logged: a node that cannot join reports Err itself.
func NewHealth(log *slog.Logger) *Health { return &Health{log: log, downSince: time.Now()} }

// MarkDown records that the registry is unreachable.
func (h *Health) MarkDown(reason error) {
	h.mu.Lock()
	first := h.downSince.IsZero()
	if first {
		h.downSince = time.Now()
	}
	h.lastErr = reason
	h.mu.Unlock()
	if first {
		h.log.Warn("registry of the cluster cannot be reached: keeping the last known list of nodes", "error", reason)
	}
}

// MarkUp records that the registry is reachable.
func (h *Health) MarkUp() {
	h.mu.Lock()
	since := h.downSince
	h.downSince, h.lastErr = time.Time{}, nil
	h.mu.Unlock()
	if !since.IsZero() {
		h.log.Info("connected to the registry of the cluster", "away", time.Since(since).Round(time.Millisecond))
	}
}

// Err returns nil if the registry is reachable. Otherwise the error says since when and why it is
// not.
func (h *Health) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.downSince.IsZero():
		return nil
	case h.lastErr == nil:
		return fmt.Errorf("registry not reached since %s", h.downSince.Format(time.RFC3339))
	}
	return fmt.Errorf("registry not reached since %s: %w", h.downSince.Format(time.RFC3339), h.lastErr)
}
