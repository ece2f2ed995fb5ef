package postgres

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const hasAsyncStandbySQL = "SELECT current_setting('synchronous_standby_names') = '' AND EXISTS (SELECT FROM pg_stat_replication)"

// Probe finds out whether a node could keep its data in the database, and returns the guarantees
// that are weaker there. An error means that a node could not, and says what to change. Probe
// changes nothing, and is safe beside running nodes.
func Probe(ctx context.Context, cfg Config) ([]store.Finding, error) {
	single := cfg.DB
	single.MaxConnections = 1
	db, err := pg.Open(single)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	findings, err := db.Probe(ctx, Part())
	if err != nil {
		return nil, pg.AddHint(err)
	}
	findings = append(findings, findRestrictions(ctx, db)...)

	// A host may refuse the next two queries, which a node does not need.
	var hasAsyncStandby bool
	if db.Read(ctx, pg.Into(&hasAsyncStandby), hasAsyncStandbySQL) == nil && hasAsyncStandby {
		findings = append(findings, store.Finding{
			Problem: "PostgreSQL replicates asynchronously, so a failover can lose acknowledged messages, and clients then get gap notices",
			Advice:  "set synchronous_standby_names",
		})
	}
	var limit int
	if db.Read(ctx, pg.Into(&limit), connectionLimitSQL) != nil {
		return findings, ctx.Err()
	}
	crowded, err := cfg.checkConnectionLimit(limit)
	if err != nil {
		return nil, err
	}
	return append(findings, crowded...), nil
}

// PeekItems returns the store's identity and the items of a set, without creating or migrating the
// tables. The items have only their names and values, and may have expired. If there are none, the
// identity is empty. Call Probe first.
func PeekItems(ctx context.Context, cfg Config, set string) (identity string, items []store.Item, _ error) {
	cfg.DB.MaxConnections = 1
	db, err := pg.Open(cfg.DB)
	if err != nil {
		return "", nil, err
	}
	defer db.Close()
	var exists bool
	if err := db.Read(ctx, pg.Into(&exists), "SELECT to_regclass('gopush.items') IS NOT NULL"); err != nil || !exists {
		return "", nil, err
	}
	err = db.Read(ctx, func(row pgx.Rows) error {
		var name, value []byte
		err := row.Scan(&identity, &name, &value)
		items = append(items, store.Item{Set: set, Name: string(name), Value: value})
		return err
	}, "SELECT identity::text, head || tail, value FROM gopush.meta, gopush.items WHERE set_name = $1", []byte(set))
	return identity, items, err
}

// findRestrictions tries the functions that wal_state_v1 calls. It needs no schema.
func findRestrictions(ctx context.Context, db *pg.DB) []store.Finding {
	var refused []string
	for _, call := range []string{
		"pg_control_system()", "pg_walfile_name(pg_current_wal_insert_lsn())", "pg_last_wal_receive_lsn()", "pg_last_wal_replay_lsn()",
	} {
		if pg.Code(db.Read(ctx, nil, "SELECT "+call+"::text")) != "" {
			refused = append(refused, call)
		}
	}
	return walRestrictions(db.Schema(), strings.Join(refused, ", "))
}

// walRestrictions describes a server that refuses the given WAL functions, if there are any.
func walRestrictions(schema pg.Schema, refused string) []store.Finding {
	if refused == "" {
		return nil
	}
	return []store.Finding{{
		Problem: "PostgreSQL refuses WAL functions, so a failover or a restore may be noticed only by running nodes: " + refused,
		Advice:  schema.Expand("run SELECT gopush.declare_loss() after each restore"),
	}}
}
