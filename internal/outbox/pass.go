package outbox

import (
	"context"
	"fmt"
	"time"
)

const (
	// maxBlockedKeys bounds the blocked keys. With more, the store itself is probably down, and the
	// relay starts again from the oldest row.
	maxBlockedKeys = 10_000

	// rescanInterval is how often a pass looks at the whole table. That finds the rows that
	// pg_restore has inserted with the transaction IDs of another server.
	rescanInterval = time.Minute
)

// position says which rows the relay has dealt with. The zero value means none.
type position struct {
	seen  snapshot // each row that is visible in it was removed, or has a blocked key
	clean snapshot // each row that is visible in it was removed

	blocked       map[string]bool // keys with a row whose push has failed
	cause         error           // why the first of them is blocked
	oldestBlocked time.Time       // when the oldest of these rows was created
	retryAt       time.Time       // when to try the blocked keys again; zero until their pass has ended

	rescanAt time.Time
}

// rewindIfDue goes back to earlier rows if it is time for a retry or a rescan.
func (p *position) rewindIfDue(now time.Time) {
	switch {
	case now.After(p.rescanAt):
		*p = position{rescanAt: now.Add(rescanInterval)}
	case len(p.blocked) > 0 && now.After(p.retryAt):
		*p = position{seen: p.clean, clean: p.clean, rescanAt: p.rescanAt}
	}
}

// block leaves out the key of the failed row until the next retry.
func (p *position) block(failed *row, err error) {
	if len(p.blocked) == 0 {
		p.blocked, p.oldestBlocked = map[string]bool{}, failed.created
		p.cause = fmt.Errorf("push to %q: %w", failed.key, err)
	}
	p.blocked[failed.key] = true
	if failed.created.Before(p.oldestBlocked) {
		p.oldestBlocked = failed.created
	}
}

// advance records that the pass with the given snapshot has ended.
func (p *position) advance(s snapshot, now time.Time) {
	p.seen = s
	if len(p.blocked) == 0 {
		p.clean = s
	} else if p.retryAt.IsZero() {
		p.retryAt = now.Add(retryDelay)
	}
}

// pass pushes the rows that were committed since the last pass, one page at a time.
func (r *Relay) pass(ctx context.Context) error {
	if err := r.renewLease(ctx); err != nil {
		return err
	}
	p := &r.position
	p.rewindIfDue(time.Now())
	rest, err := r.table.begin(ctx, p.seen)
	if err != nil {
		return err
	}
	for !rest.isEmpty() {
		if !r.cfg.IsLeader() {
			return nil // The next pass of this node, if there is one, starts at the same snapshot.
		}
		if err := r.relayPage(ctx, &rest); err != nil {
			return err
		}
	}
	p.advance(rest.snapshot, time.Now())
	r.cfg.Stats.setOldest(p.oldestBlocked)
	r.report(p.cause)
	return nil
}

// relayPage reads the next page of rest, pushes it, and removes the finished rows.
func (r *Relay) relayPage(ctx context.Context, rest *span) error {
	if err := r.renewLease(ctx); err != nil {
		return err
	}
	p := &r.position
	rows, err := r.table.read(ctx, rest, p.blocked)
	if err != nil || len(rows) == 0 {
		return err
	}
	if len(p.blocked) == 0 {
		r.cfg.Stats.setOldest(rows[0].created)
	}
	r.pushRows(ctx, rows)
	if err := r.removeFinished(ctx); err != nil {
		return err
	}
	if len(p.blocked) > maxBlockedKeys {
		return p.cause
	}
	return nil
}

func (r *Relay) removeFinished(ctx context.Context) error {
	if len(r.finished) == 0 {
		return nil
	}
	if err := r.table.remove(ctx, r.finished); err != nil {
		return err
	}
	r.finished = r.finished[:0]
	return nil
}
