package postgres

import (
	"cmp"
	"context"
	"fmt"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const (
	// minPoolSize is the lowest value of the setting postgres.max_connections.
	minPoolSize = 2

	connectionLimitSQL = `SELECT least(
			current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer,
			CASE WHEN NOT rolsuper THEN least(nullif(rolconnlimit, -1), nullif(datconnlimit, -1)) END)
		FROM pg_roles, pg_database WHERE rolname = session_user AND datname = current_database()`
)

// extraConnections returns how many connections a node opens besides the store's pool: the side
// pool, one for leases, and one for the outbox.
func (c Config) extraConnections() int {
	if c.HasOutbox {
		return sideConnections + 2
	}
	return sideConnections + 1
}

// fittingPoolSize returns the largest pool with which two nodes stay within the server's limit, as
// they must during a deploy. The result may be below minPoolSize.
func (c Config) fittingPoolSize(limit int) int { return limit/2 - c.extraConnections() }

// poolSize returns the size of the pool on a server with the given limit. Only the default size is
// reduced, so an operator can still choose a larger pool.
func (c Config) poolSize(limit int) int {
	size := cmp.Or(c.DB.MaxConnections, pg.DefaultMaxConnections)
	if size != pg.DefaultMaxConnections {
		return size
	}
	return min(size, max(c.fittingPoolSize(limit), minPoolSize))
}

// fitPool reduces the pool if the server admits few connections. It does nothing if the server does
// not reveal its limit.
func fitPool(ctx context.Context, db *pg.DB, cfg Config) {
	var limit int
	if db.Read(ctx, pg.Into(&limit), connectionLimitSQL) != nil {
		return
	}
	if size := cfg.poolSize(limit); size < db.Stats().Max {
		db.Reduce(size)
		cfg.Log.Info("postgres admits few connections, so this node uses a smaller pool", "limit", limit, "pool", size)
	}
}

// checkConnectionLimit returns an error if one node does not fit into the server's limit, and a
// finding if two nodes do not.
func (c Config) checkConnectionLimit(limit int) ([]store.Finding, error) {
	extra := c.extraConnections()
	if limit <= extra {
		return nil, fmt.Errorf("PostgreSQL admits only %d connections, and a node needs %d; raise the limit", limit, extra+1)
	}
	perNode := c.poolSize(limit) + extra
	if 2*perNode <= limit {
		return nil, nil
	}
	advice := fmt.Sprintf("raise the limit to at least %d", 2*perNode)
	if size := c.fittingPoolSize(limit); size >= minPoolSize {
		advice = fmt.Sprintf("set postgres.max_connections to at most %d", size)
	}
	return []store.Finding{{
		Problem: fmt.Sprintf("PostgreSQL admits %d connections, and a busy node opens up to %d, so a second node or your app may have to wait for one", limit, perNode),
		Advice:  advice + ", or use a pooler in transaction mode",
	}}, nil
}
