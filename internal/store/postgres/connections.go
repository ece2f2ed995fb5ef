package postgres

import (
	"context"
	"fmt"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const (
	// minPoolSize is the lowest size that the setting postgres.max_connections allows.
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

// poolSize returns the size of the pool for each of the nodes that share a server with the given
// limit. More than two nodes leave a third of the connections to the app. A size that the operator
// has set is never reduced.
func (c Config) poolSize(limit, nodes int) int {
	if c.DB.MaxConnections != 0 {
		return c.DB.MaxConnections
	}

	share := c.fittingPoolSize(limit)
	if nodes > 2 {
		share = limit*2/3/nodes - c.extraConnections()
	}
	return min(pg.DefaultMaxConnections, max(share, minPoolSize))
}

// ShareConnections fits the pool to the number of nodes that use the server, including this one. It
// does nothing if the server has not revealed its limit.
func (s *Store) ShareConnections(nodes int) {
	if s.connectionLimit == 0 {
		return
	}

	size := s.cfg.poolSize(s.connectionLimit, nodes)
	hasChanged := s.db.Resize(size)
	if hasChanged {
		s.cfg.Log.Info("this node has fitted its pool to the connections that postgres admits",
			"limit", s.connectionLimit, "nodes", nodes, "pool", size)
	}
}

// readConnectionLimit returns how many connections the server admits, or 0 if it does not say.
func readConnectionLimit(ctx context.Context, db *pg.DB) (limit int) {
	_ = db.Read(ctx, pg.Into(&limit), connectionLimitSQL)
	return limit
}

// checkConnectionLimit returns an error if one node does not fit into the server's limit, and a
// finding if two nodes do not.
func (c Config) checkConnectionLimit(limit int) ([]store.Finding, error) {
	extra := c.extraConnections()
	if limit <= extra {
		return nil, fmt.Errorf("PostgreSQL admits only %d connections, and a node needs %d; raise the limit", limit, extra+1)
	}
	perNode := c.poolSize(limit, 2) + extra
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
