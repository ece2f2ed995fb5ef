package node

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/positions"
)

// sharedStoreReaders is how many keys with due deadlines are read at once from a shared store, so
// that their round trips overlap. Other stores get one reader, which leaves the CPUs to the pushes.
const sharedStoreReaders = 128

// openWake creates n.wake. Call it when n.events and n.positions exist.
func (n *Node) openWake(cfg *config.Config) {
	wc := wake.Config{
		Store: n.storage.store, StoreTimeout: time.Duration(cfg.StoreTimeout), Readers: 1, Positions: n.positionsForWake,
		Banned: n.users.Banned, ReservedFor: func(key string) []string { return n.settings.access().ReservedFor(key) },
		Dismissals: n.positions.Dismissals, Namespaces: n.settings.namespaces, Nodes: n.peers(), Current: n.versions.Current,
		Quota: n.quota, HasWebhook: func() bool { return n.settings.config().WebhookURL != "" }, Now: n.faults.now(), Log: partLogger(n.log, "wake"),
	}
	if n.storage.traits.Shared {
		wc.Readers = sharedStoreReaders
	}
	if cfg.HasEvents() {
		wc.AppendEvents, wc.WebhookProgress = n.events.log.Append, n.events.webhook.Progress
	}
	n.wake = wake.New(wc)
	n.wake.Stats.Register(n.metrics)
	n.monitor.wake = &n.wake.Stats
	n.users.OnErase(n.eraseFromWakeUps)
	n.hub.SetDeadlines(n.wake)
	n.tasks = append(n.tasks, n.wake.Run)
}

// positionsForWake implements wake.Config.Positions. The leader calls it after it has read the
// deadlines. So the decision reflects every ban and removal that preceded their messages, even if
// the leader was frozen meanwhile.
func (n *Node) positionsForWake(ctx context.Context, keys []string) ([][]positions.UserPosition, error) {
	if err := n.users.AwaitRevocations(ctx); err != nil {
		return nil, fmt.Errorf("read the revocations of users: %w", err)
	}
	return n.positions.Highest(ctx, keys)
}

func (n *Node) eraseFromWakeUps(ctx context.Context, user string) error {
	keys, err := n.positions.KeysOf(ctx, user)
	if err != nil {
		return err
	}
	return n.wake.EraseUser(ctx, user, append(n.personalKeys(user), keys...))
}
