package postgres

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const (
	// minPoolSize is the lowest size that the setting postgres.max_connections allows.
	minPoolSize = 2

	// The setting reserved_connections exists from PostgreSQL 16 on.
	connectionLimitSQL = `SELECT least(
			current_setting('max_connections')::integer - current_setting('superuser_reserved_connections')::integer
				- coalesce(current_setting('reserved_connections', true)::integer, 0),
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
//
// The rule also applies behind a pooler, because in session mode, each connection to the pooler
// holds one of the server's.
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

// connectionShare holds the facts from which a node computes the size of its pool.
type connectionShare struct {
	mu    sync.Mutex
	limit int // how many connections the server admits; 0 until it has said so
	nodes int // the nodes that use the server, including this one
}

// ShareConnections fits the pool to the number of nodes that use the server, including this one.
// The node calls it regularly. It does nothing if the server has not revealed its limit.
func (s *Store) ShareConnections(nodes int) {
	share := &s.share
	share.mu.Lock()
	defer share.mu.Unlock()
	share.nodes = nodes
	s.fitPool()
}

// fitPool sets the size of the pool. The caller holds s.share.mu.
func (s *Store) fitPool() {
	share := &s.share
	if share.limit == 0 {
		return
	}

	size := s.cfg.poolSize(share.limit, share.nodes)
	if s.db.Resize(size) {
		s.cfg.Log.Info("this node has fitted its pool to the connections that postgres admits",
			"limit", share.limit, "nodes", share.nodes, "pool", size)
	}
}

// followConnectionLimit calls readConnectionLimit regularly until ctx ends. The limit changes, for
// example, when a hosted database gets another plan.
func (s *Store) followConnectionLimit(ctx context.Context) {
	for range sleep.Ticks(ctx, cmp.Or(s.cfg.LimitInterval, time.Minute)) {
		s.readConnectionLimit(ctx)
	}
}

// readConnectionLimit fits the pool to the server's current limit. If the server does not reveal
// the limit, the pool keeps its size.
func (s *Store) readConnectionLimit(ctx context.Context) {
	var limit int
	if err := s.guard.main.Read(ctx, pg.Into(&limit), connectionLimitSQL); err != nil {
		return
	}

	s.share.mu.Lock()
	defer s.share.mu.Unlock()
	s.share.limit = limit
	s.fitPool()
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
