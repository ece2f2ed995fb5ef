package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/outbox"
	"gopush/internal/store/pg"
)

// openOutbox registers the metrics of the outbox. If postgres.outbox is on, it also adds the
// background task that pushes the messages which apps have queued with the SQL function
// gopush.push. An unreachable database is not an error, because the node can serve without it.
//
// openOutbox must be the last setup step that can fail. Only the task closes the connection pool,
// so the pool would leak if the task never ran.
func (n *Node) openOutbox(ctx context.Context, cfg *config.Config) error {
	stats := new(outbox.Stats)
	stats.Register(n.metrics)
	n.monitor.outbox = stats
	if !cfg.PostgresOutbox {
		return nil
	}
	log := partLogger(n.log, "outbox")
	db, err := n.openOutboxPool(cfg.Postgres(), log)
	if err != nil {
		return fmt.Errorf("postgres.outbox: %w", err)
	}
	relay := outbox.New(outbox.Config{
		DB: db, Nodes: n.peers(), Publish: n.keys.Publish, Items: n.storage.store,
		Limits: n.settings.outboxLimits, Namespaces: n.settings.namespaces, Stats: stats, Log: log,
		ErasedAt: n.keyErasedAt, Delete: n.keys.Delete, Retract: n.schedules.Retract, Now: time.Now,
	})
	relay.Prepare(ctx)
	n.outbox = relay
	n.tasks = append(n.tasks, func(ctx context.Context) {
		defer db.Close()
		relay.Run(ctx)
	})
	return nil
}

// openOutboxPool returns a pool of one connection. If the store uses the same database, the store
// gives up some of its connections when the server has none left for the outbox.
func (n *Node) openOutboxPool(cfg pg.Config, log *slog.Logger) (*pg.DB, error) {
	if s, ok := n.storage.store.(poolOwner); ok {
		return s.DB().Separate(1)
	}
	cfg.MaxConnections, cfg.Log = 1, log
	return pg.Open(cfg)
}

// keyErasedAt implements outbox.Config.ErasedAt.
func (n *Node) keyErasedAt(ctx context.Context, key string) (time.Time, error) {
	owner := n.settings.ownerOf(key)
	if owner == "" {
		return time.Time{}, nil
	}
	if err := n.users.CatchUp(ctx); err != nil {
		return time.Time{}, err
	}
	return n.users.ErasedAt(owner), nil
}

// cancelInOutbox implements schedule.Config.CancelInOutbox.
func (n *Node) cancelInOutbox(ctx context.Context, key, name string) (int, error) {
	if n.outbox == nil {
		return 0, nil
	}
	// A row stays in the table until it has been pushed, so without rows there is nothing to wait
	// for.
	deleted, err := n.outbox.Cancel(ctx, key, name)
	if err != nil || deleted == 0 {
		return 0, err
	}
	return deleted, n.erasure.AwaitWork(ctx)
}

func (s *settings) outboxLimits() outbox.Limits {
	cfg := s.config()
	return outbox.Limits{MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes), ReservedKey: reservedKey(cfg)}
}
