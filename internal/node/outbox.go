package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"gopush/internal/access/fingerprints"
	"gopush/internal/config"
	"gopush/internal/config/stores"
	"gopush/internal/feature/outbox"
	"gopush/internal/feature/schedule"
	"gopush/internal/store/pg"
)

// openOutbox returns the relay that pushes the messages which apps have queued with the SQL
// function gopush.push, or nil if postgres.outbox is off. The metrics exist in both cases. An
// unreachable database is not an error, because the node can serve without it.
func (n *core) openOutbox(cfg *config.Config, keys *keyService, schedules *schedule.Service) (*outbox.Relay, *outbox.Stats, error) {
	stats := new(outbox.Stats)
	stats.Register(n.metrics)
	if !cfg.PostgresOutbox {
		return nil, stats, nil
	}
	log := partLogger(n.log, "outbox")
	db, err := n.openOutboxPool(cfg.Postgres(), log)
	if err != nil {
		return nil, nil, fmt.Errorf("postgres.outbox: %w", err)
	}
	relay := outbox.New(outbox.Config{
		DB: db, Nodes: n.peers(), Publish: keys.Publish, Items: n.storage.store,
		Limits: n.settings.outboxLimits, Namespaces: n.settings.namespaces, Stats: stats, Log: log,
		ErasedAt: n.keyErasedAt, Delete: keys.Delete, Retract: schedules.Retract, Now: time.Now,
		Node: func() fingerprints.Node { return stores.OutboxReader(n.settings.config()) },
	})
	n.undo = append(n.undo, db.Close)
	n.tasks = append(n.tasks, func(ctx context.Context) {
		defer db.Close()
		relay.Run(ctx)
	})
	return relay, stats, nil
}

// openOutboxPool returns a pool of one connection. If the store uses the same database, the store
// gives up some of its connections when the server has none left for the outbox.
func (n *keyspace) openOutboxPool(cfg pg.Config, log *slog.Logger) (*pg.DB, error) {
	if s, ok := n.storage.store.(poolOwner); ok {
		return s.DB().Separate(1)
	}
	cfg.MaxConnections, cfg.Log = 1, log
	return pg.Open(cfg)
}

// keyErasedAt implements outbox.Config.ErasedAt.
func (n *core) keyErasedAt(ctx context.Context, key string) (time.Time, error) {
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
func (n *process) cancelInOutbox(ctx context.Context, key, name string) (int, error) {
	if n.later.outbox == nil {
		return 0, nil
	}
	// A row stays in the table until it has been pushed, so without rows there is nothing to wait
	// for.
	deleted, err := n.later.outbox.Cancel(ctx, key, name)
	if err != nil || deleted == 0 {
		return 0, err
	}
	return deleted, n.later.erasure.AwaitWork(ctx)
}

func (s *settings) outboxLimits() outbox.Limits {
	cfg := s.config()
	return outbox.Limits{MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes), ReservedKey: reservedKey(cfg)}
}
