package node

import (
	"context"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/receipts"
	"gopush/internal/message/grant"
)

// openReceipts creates n.receipts. The gateway needs it, so it is opened before the gateway.
func (n *Node) openReceipts(cfg *config.Config) {
	rc := receipts.Config{
		Nodes: n.peers(), Store: n.storage.store, Messages: n.hub, StoreTimeout: time.Duration(cfg.StoreTimeout), HighWater: n.hub.HighWater,
		Limits: func() receipts.Limits {
			c := n.settings.config()
			return receipts.Limits{Keep: time.Duration(c.PositionsKeep), MaxDevices: c.MaxDevicesPerUser, MaxKeys: c.MaxPositionKeysPerUser, MaxKeyBytes: int(c.MaxKeyBytes)}
		},
		Quota: n.quota, Now: n.faults.now(), Log: partLogger(n.log, "receipts"),
	}
	rc.RemoveWebPush = func(ctx context.Context, key, user string) (int, error) {
		return n.webPush.RemoveFromKey(ctx, key, user) // n.webPush is opened later
	}
	rc.OnJoin = func(ctx context.Context, g grant.Grant, user string) error { return n.webPush.Join(ctx, g, user) }
	rc.StartOfDevice = func(ctx context.Context, key string) (int64, error) {
		return n.access.clients.StartOfDevice(ctx, key) // n.access.clients is opened later
	}
	rc.HasRecentLoss = func() bool { return n.storage.losses != nil && n.storage.losses.hasRecentLoss() }
	rc.AppOf = func(key string) (id, prefix string) {
		if app, _ := n.settings.pusherApps().Find(key); app != nil {
			return app.ID, app.Prefix
		}
		return "", ""
	}
	rc.Removals = &n.access.removals
	rc.Detach = func(ctx context.Context, key, user string) error {
		return n.gateway.StopAcknowledging(ctx, key, user) // n.gateway is opened later
	}
	n.receipts = receipts.New(rc)
	n.receipts.RegisterMetrics(n.metrics)
	n.tasks = append(n.tasks, n.receipts.Run)
}
