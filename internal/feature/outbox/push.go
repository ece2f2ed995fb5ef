package outbox

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

// pushRows pushes rows with as few calls of Publish as possible, while keeping the order within
// each key. Afterwards, each row is in r.finished, has a blocked key or has left the table, unless
// ctx has ended. The argument readAt is when the relay began to read the rows.
func (r *Relay) pushRows(ctx context.Context, rows []*row, readAt time.Time) {
	rows = slices.DeleteFunc(rows, func(row *row) bool {
		if row.problem != "" {
			r.reject(row, row.problem)
		}
		return row.problem != ""
	})
	for len(rows) > 0 && ctx.Err() == nil {
		if r.isStale(readAt) {
			readAt = r.cfg.Now()
			rows = r.dropWithdrawn(ctx, rows)
			if len(rows) == 0 {
				return
			}
		}
		rest := r.pushRound(ctx, rows)
		if r.isStale(readAt) {
			r.deleteErased(ctx, rows)
		}
		rows = rest
	}
}

// pushRound passes a batch of the rows to Publish. It returns the rows that were left out of the
// batch or that Publish skipped, in order. These rows need another round.
func (r *Relay) pushRound(ctx context.Context, rows []*row) (rest []*row) {
	// Rows wait for a new owner in the table, so that they do not delay the rows of other keys.
	ctx = message.WithoutWaiting(ctx)
	batch, pushes := r.selectBatch(rows)
	results := r.cfg.Publish(ctx, pushes)
	waiting := map[string]bool{} // keys with a row in rest
	next := 0                    // index in batch
	for _, row := range rows {
		err := message.ErrSkipped
		if next < len(batch) && batch[next] == row {
			row.result = &results[next]
			err = row.result.Err
			next++
		}
		switch {
		case err == nil:
			r.finish(row, nil)
		case r.position.blocked[row.key]:
		case waiting[row.key] || errors.Is(err, message.ErrSkipped):
			waiting[row.key] = true
			rest = append(rest, row)
		case message.IsPermanent(err) && len(batch) > 1:
			// When pushes are forwarded to another node, one invalid push makes all pushes of the
			// call fail. So push this row alone, to find out whether it caused the error.
			r.finish(row, r.pushAlone(ctx, row))
		default:
			r.finish(row, err)
		}
	}
	return rest
}

// pushAlone pushes one row, and keeps the result in it.
func (r *Relay) pushAlone(ctx context.Context, row *row) error {
	results := r.cfg.Publish(ctx, []message.Push{r.newPush(row)})
	row.result = &results[0]
	return row.result.Err
}

// selectBatch returns the rows that can be passed to one call of Publish, and their pushes.
//
// After a push fails, Publish skips the later pushes to the same key, but it may still deliver an
// unstored message. That message would overtake the failed one. So if an unstored message follows a
// stored message of the same key, it and all later rows of the key are left for the next call.
func (r *Relay) selectBatch(rows []*row) (batch []*row, pushes []message.Push) {
	hasStored, isCut := map[string]bool{}, map[string]bool{}
	for _, row := range rows {
		push := r.newPush(row)
		if isCut[row.key] || push.Expire == 0 && hasStored[row.key] {
			isCut[row.key] = true
			continue
		}
		hasStored[row.key] = push.Expire > 0
		batch, pushes = append(batch, row), append(pushes, push)
	}
	return batch, pushes
}

// finish handles the result of a row's push. It queues the row for deletion if the push succeeded
// or failed permanently, and otherwise blocks the row's key.
func (r *Relay) finish(row *row, err error) {
	switch {
	case err == nil:
		r.cfg.Stats.Pushed.Add(1)
		r.finished = append(r.finished, finishedRow{id: row.id, idem: row.idem})
	case message.IsPermanent(err):
		r.reject(row, err.Error())
	default:
		r.cfg.Stats.Failed.Add(1)
		r.position.block(row, err)
	}
}

// reject queues a row for its move to the table outbox_rejected.
func (r *Relay) reject(row *row, reason string) {
	r.cfg.Stats.Rejected.Add(1)
	r.cfg.Log.Error("a message of the outbox can never be pushed, and moves to the table outbox_rejected", "key", row.key, "err", reason)
	// The database refuses text with a zero byte, or with a character that its encoding lacks.
	reason = strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' {
			return '?'
		}
		return c
	}, reason)
	r.finished = append(r.finished, finishedRow{id: row.id, idem: row.idem, reason: reason})
}

func (r *Relay) newPush(row *row) message.Push {
	push := message.Push{Key: row.key, Payload: row.payload, Text: utf8.Valid(row.payload), IdemKey: row.idem[:], Priority: row.priority}
	lifetime := namespace.DefaultLifetime
	if row.expire != nil {
		lifetime = max(time.Duration(*row.expire)*time.Millisecond, 0)
	}
	r.cfg.Namespaces().SetLifetime(&push, lifetime)
	if push.Expire == 0 {
		push.IdemKey = nil // only a stored message can have an idempotency key
	}
	if row.wakeAfter != nil {
		push.WakeAfter = time.Duration(*row.wakeAfter) * time.Millisecond
		if push.WakeAfter <= 0 {
			push.WakeAfter = message.NoWake
		}
	}
	push.Meta = row.meta
	if row.schedule != nil {
		// A cancellation needs its idempotency key even if the namespace stores no messages.
		push.Schedule, push.IdemKey = new(*row.schedule), row.idem[:]
	}
	return push
}
