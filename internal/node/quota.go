package node

import (
	"context"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/userkeys"
	"gopush/internal/store"
)

// openQuota creates the limiter that restricts how much clients may write to the store. It needs the
// store and the cluster.
func (n *Node) openQuota() *quota.Limiter {
	cfg := quota.Config{
		Nodes: n.peers(), Limits: n.settings.quotaLimits, Space: n.storage.store.Space, Log: partLogger(n.log, "quota"),
		Store: n.storage.store, IsShared: n.storage.traits.Shared, StoreTimeout: time.Duration(n.settings.config().StoreTimeout),
		IndexEntry: func(key string) (store.Item, bool) { return userkeys.EntryOf(n.settings.access(), key) },
	}
	limiter := quota.New(cfg)
	limiter.Load(context.Background())
	limiter.Register(n.metrics)
	n.tasks = append(n.tasks, limiter.Run)
	return limiter
}
