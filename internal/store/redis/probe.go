package redis

import (
	"cmp"
	"context"

	"github.com/redis/rueidis"

	"gopush/internal/store"
	"gopush/internal/store/transfer"
)

// Probe makes the checks of a starting node, and returns the guarantees that are weaker on this
// Redis. An error means that a node could not store messages, and says what to change. Probe leaves
// no data behind, and running nodes do not notice it.
func Probe(ctx context.Context, cfg Config) ([]store.Finding, error) {
	cfg.Log = nil // Probe returns its findings instead of logging them.
	s, err := dial(&cfg)
	if err != nil {
		return nil, err
	}
	defer s.pool.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout)
	defer cancel()
	m := s.monitor
	if err := m.checkVersion(ctx); err != nil {
		return nil, err
	}
	if err := m.checkWithoutWriting(ctx); err != nil {
		return nil, describeOpenError(&cfg, err)
	}
	settings, err := m.checkSettings(ctx)
	if err != nil {
		return nil, err
	}
	m.useProbeScripts()
	if err := cmp.Or(m.checkReplicas(), transfer.CheckFinished(ctx, s)); err != nil {
		return nil, err
	}
	return append(m.Restrictions(), m.findRiskySettings(ctx, settings)...), nil
}

// PeekItems returns the store's identity and the items of a set, without writing. The identity is
// empty if no node has used the store. Call Probe first.
func PeekItems(ctx context.Context, cfg Config, set string) (identity string, _ []store.Item, _ error) {
	s, err := dial(&cfg)
	if err != nil {
		return "", nil, err
	}
	defer s.pool.Close()
	s.monitor.topology.refreshMasters(ctx)
	if err := s.loadFormat(ctx); rueidis.IsRedisNil(err) {
		return "", nil, nil
	} else if err != nil {
		return "", nil, err
	}
	s.monitor.useProbeScripts()
	items, err := s.ListItems(ctx, set, "", "", 0)
	return s.Identity(), items, err
}

// useProbeScripts switches to script texts that no node uses. Nodes trust a server that has their
// scripts in its cache, but this server has not been checked for lost data; see guard.go.
func (m *monitor) useProbeScripts() {
	m.redis.term.Store(newTermScripts(term{servers: serverIDs{"probe"}}))
}

// checkWithoutWriting is like CheckWrites, but does not create the format entry.
func (m *monitor) checkWithoutWriting(ctx context.Context) error {
	if !m.pool.isCluster() {
		m.topology.refreshMasters(ctx)
	} else if err := m.topology.findOutage(ctx); err != nil {
		return err
	}
	if err := m.checkCommands(ctx); err != nil {
		return err
	}
	if err := m.loadFormat(ctx); err != nil && !rueidis.IsRedisNil(err) {
		return err
	}
	return m.tryScript(ctx, "#!lua\nreturn 1") // A full server refuses a script without flags.
}

// Restrictions returns the guarantees that are weaker because the hosting provider hides
// information or refuses commands. It does not call Redis.
func (m *monitor) Restrictions() (all []store.Finding) {
	masters := m.topology.loadMasters()
	switch {
	case masters.anyMaster(func(s *masterState) bool { return s.runID == "" }):
		all = append(all, store.Finding{
			Problem: "Redis does not identify itself through INFO. Nodes cannot detect evictions, and overlook some losses in restarts and failovers, so clients can miss messages without a gap notice.",
			Advice:  "Allow the Redis user the command INFO. If the host does not offer it, set maxmemory-policy to noeviction, and declare a loss after each restore.",
		})
	case masters.anyMaster(func(s *masterState) bool { return s.isDirect }):
		all = append(all, store.Finding{
			Problem: "Redis does not allow INFO in scripts. If its host also hides restarts and failovers behind a proxy, only a running node can detect a loss, and not that of the last half second.",
			Advice:  "Keep a node running during maintenance, and declare a loss after each restore.",
		})
	}
	if masters.anyMaster(func(s *masterState) bool { return s.runID != "" && s.policy == "" }) {
		all = append(all, store.Finding{
			Problem: "Redis does not say whether it evicts stored messages, so nodes detect the first eviction late.",
			Advice:  "Make sure that maxmemory-policy is noeviction.",
		})
	}
	if r := m.refusals.Load(); r != nil {
		all = append(all, r.findings()...)
	}
	return all
}
