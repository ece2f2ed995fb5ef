// Package acme obtains and renews the certificate of a domain from a CA (RFC 8555).
//
// The library certmagic talks to the CA, and decides when to renew. This package shares the result
// among the nodes of a store. Every node polls one record. When a check is due, the node that gets
// the lock runs certmagic on a copy of the record, and saves the whole record in one write. So a
// crash cannot separate a certificate from its private key, and certmagic cannot mistake a failed
// read for a missing certificate.
//
//	store ─> record ─> due? ─> lock ─> certmagic ─> CA ─> challenge, at any node
//	  ^───────────────────────────────────┘
package acme

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// Config configures a Manager. All fields are required.
type Config struct {
	Domain    string
	Directory string         // the URL of the CA's directory
	Listener  netip.AddrPort // a listener that calls Manager.Challenge
	Items     store.Items    // its calls must have timeouts
	Log       *slog.Logger
}

// Manager keeps the certificate of one domain. Its methods are safe for concurrent use.
type Manager struct {
	cfg          Config
	current      atomic.Pointer[tls.Certificate]
	err          atomic.Pointer[error]
	challenges   challenges
	hasChallenge atomic.Bool // an order of this node waits for its validation

	// Only Open and Run use the following fields.
	record record
	// staleVersion is the version of the record at the node's start. A failure in that version is
	// retried at once, because the operator may have removed its cause.
	staleVersion int64
}

const (
	maxCheckInterval = 10 * time.Minute
	// After a failure, the delay triples from firstRetry to maxRetry. That makes five attempts in the
	// first hour, which is the number of failures that Let's Encrypt allows.
	firstRetry = time.Minute
	maxRetry   = time.Hour
)

// Open returns a manager that has the stored certificate, if there is one. It does not contact the
// CA. If the store fails, Err reports that, and Run tries again.
func Open(ctx context.Context, cfg Config) *Manager {
	cfg.Log = cfg.Log.With("domain", cfg.Domain)
	m := &Manager{cfg: cfg}
	err := m.syncRecord(ctx)
	m.staleVersion = m.record.Version
	m.report(err)
	return m
}

// Certificate returns the newest certificate, or nil if there is none yet.
func (m *Manager) Certificate() *tls.Certificate { return m.current.Load() }

// Err returns why the last attempt of any node has failed, with the likely remedy, or nil.
func (m *Manager) Err() error { return *m.err.Load() }

// Run obtains and renews the certificate until ctx ends. It also does so while the store is full,
// because clients could not even read without a certificate.
func (m *Manager) Run(ctx context.Context) {
	ctx = store.WithReserve(ctx)
	for ctx.Err() == nil {
		err := m.syncRecord(ctx)
		if err == nil && m.isDue() {
			err = m.withLock(ctx, m.check)
		}
		if ctx.Err() == nil {
			m.report(err)
		}
		pause := min(m.checkInterval(), time.Minute)
		if err != nil {
			pause = time.Second
		}
		_ = sleep.For(ctx, pause) // The loop checks ctx.
	}
}

// checkInterval returns how often certmagic is asked whether the certificate needs a renewal.
func (m *Manager) checkInterval() time.Duration {
	c := m.Certificate()
	if c == nil {
		return time.Second
	}
	return min(max(c.Leaf.NotAfter.Sub(c.Leaf.NotBefore)/20, time.Second), maxCheckInterval)
}

func (m *Manager) hasFailed() bool {
	return m.record.Failures > 0 && m.record.Version != m.staleVersion
}

// isDue reports whether it is time for the next check. A last check that lies far in the future
// came from a wrong clock, and must not delay the renewal.
func (m *Manager) isDue() bool {
	elapsed := time.Since(m.record.Checked).Abs()
	if m.record.Failures == 0 {
		return elapsed >= m.checkInterval()
	}
	return !m.hasFailed() || elapsed >= m.record.retryDelay()
}

func (r *record) retryDelay() time.Duration {
	delay := firstRetry
	for failures := r.Failures; failures > 1 && delay < maxRetry; failures-- {
		delay *= 3
	}
	return max(min(delay, maxRetry), r.RetryAfter)
}

// check obtains or renews the certificate if necessary, and saves the outcome. It returns only
// errors of the store. The caller holds the lock.
func (m *Manager) check(ctx context.Context) error {
	if err := m.syncRecord(ctx); err != nil || !m.isDue() {
		return err
	}
	next := m.nextRecord(ctx)
	if next.Failures > 0 && ctx.Err() != nil {
		return nil
	}
	m.use(next)
	// A node that is stopping must still save a certificate that the CA has issued.
	return m.syncRecord(context.WithoutCancel(ctx))
}

// report sets the result of Err, and logs a new failure. storeErr may be nil.
func (m *Manager) report(storeErr error) {
	var err error
	switch r := &m.record; {
	case storeErr != nil:
		err = fmt.Errorf("%s: the store fails: %w", m.cfg.Domain, storeErr)
	case m.hasFailed():
		next := r.Checked.Add(r.retryDelay()).UTC().Format("15:04 MST")
		err = errors.New(m.cfg.Domain + ": " + r.Failure + " The next attempt is at " + next)
	}
	before := m.err.Swap(&err)
	if err != nil && (before == nil || *before == nil || storeErr == nil && (*before).Error() != err.Error()) {
		m.cfg.Log.Error("the certificate cannot be obtained or renewed", "err", err)
	}
}
