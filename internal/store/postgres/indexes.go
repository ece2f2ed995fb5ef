package postgres

import (
	"context"
	"strings"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/sleep"
	"gopush/internal/store/pg"
)

// An indexChange builds or drops an index. The migration does that only if the table is small,
// because it would block the pushes of running nodes. Otherwise a node makes the change in the
// background.
type indexChange struct {
	action     string   // for the log
	isDoneSQL  string   // an SQL condition
	statements []string // they must be safe to repeat after an interruption
	repairs    []string // the statements to run first if a unique index finds duplicates
}

// newIndex returns the change that runs the statement createSQL for the named index.
func newIndex(name, createSQL string, repairs ...string) indexChange {
	return indexChange{
		action:    "build " + name,
		isDoneSQL: "EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('gopush." + name + "') AND indisvalid)",
		// An interrupted build leaves an invalid index.
		statements: []string{"DROP INDEX CONCURRENTLY IF EXISTS gopush." + name, createSQL},
		repairs:    repairs,
	}
}

// changeIndexes returns when all indexes are up to date, or when ctx ends. A change does not block
// pushes, but waits for all older transactions, so the node serves in the meantime.
func (s *Store) changeIndexes(ctx context.Context) {
	changes := []indexChange{
		// This index guarantees that no two keys share their messages.
		newIndex("keys_id", "CREATE UNIQUE INDEX CONCURRENTLY keys_id ON gopush.keys (id)", "SELECT gopush.repair_ids()"),
		// The file sql/90-item-index.revised.sql explains the next two changes.
		newIndex("items_queued", "CREATE INDEX CONCURRENTLY items_queued ON gopush.items (set_name, creator) WHERE gopush.may_be_queue_v1(set_name)"),
		{
			action: "drop items_creator", isDoneSQL: "to_regclass('gopush.items_creator') IS NULL",
			statements: []string{"ALTER TABLE gopush.items RESET (fillfactor)", "DROP INDEX CONCURRENTLY IF EXISTS gopush.items_creator"},
		},
	}
	for _, change := range changes {
		for retries := 0; !s.tryIndexChange(ctx, change); retries++ {
			// Nodes that build at the same time make each other fail, so their pauses must differ.
			if sleep.For(ctx, pace.Jitter(pace.Backoff(time.Second, time.Hour, retries))) != nil {
				return
			}
		}
	}
}

// tryIndexChange reports whether the change is done. It logs the outcome of an attempt.
func (s *Store) tryIndexChange(ctx context.Context, c indexChange) (isDone bool) {
	// Other roles can see that an index is being built, but not which one.
	const isBusySQL = "EXISTS (SELECT FROM pg_stat_progress_create_index WHERE datname = current_database())"
	var isBusy bool
	if err := s.db.Read(ctx, pg.Into(&isDone, &isBusy), "SELECT "+c.isDoneSQL+", "+isBusySQL); err != nil || isDone || isBusy {
		return err == nil && isDone
	}
	withRepairs := append(c.repairs, c.statements...)
	err := s.db.Maintain(ctx, c.statements...)
	if pg.Code(err) == pg.CodeNotUnique && len(c.repairs) > 0 {
		err = s.db.Maintain(ctx, withRepairs...)
	}
	if err == nil {
		s.cfg.Log.Info("a postgres index has been changed", "action", c.action)
	} else if ctx.Err() == nil {
		s.cfg.Log.Warn("cannot change a postgres index: the node works without the change and tries again, or the schema's owner can run these statements one by one",
			"action", c.action, "sql", s.db.Schema().Expand(strings.Join(withRepairs, "; ")), "err", err)
	}
	return err == nil
}
