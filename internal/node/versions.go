package node

import (
	"cmp"
	"context"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/deletions"
	"gopush/internal/feature/versions"
	"gopush/internal/message"
)

// openVersions creates n.versions and n.deletions. openDeletions puts both in front of n.keys.
func (n *Node) openVersions(cfg *config.Config) {
	n.deletions = deletions.New(n.peers(), n.hub.NotifyDeleted)
	n.versions = versions.New(versions.Config{
		Store: n.storage.store, Nodes: n.peers(), Remove: n.hub.Delete, OnDelete: n.deletions.Report,
		MaxStored: func(key string) int { return cmp.Or(n.settings.maxStored(key), n.settings.config().MaxStoredPerKey) },
		Timeout:   2 * time.Duration(cfg.StoreTimeout), Now: n.faults.now(), Log: partLogger(n.log, "versions"),
	})
	n.hub.SetVersions(n.versions)
	n.tasks = append(n.tasks, n.versions.Run)
}

// keysWithVersions is a keyService that can replace and edit messages.
type keysWithVersions struct {
	keyService
	versions *versions.Service
}

// Publish implements keyService.
func (k keysWithVersions) Publish(ctx context.Context, pushes []message.Push) []message.Receipt {
	return k.versions.Publish(ctx, k.keyService, pushes)
}

// Delete implements keyService.
func (k keysWithVersions) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	return k.versions.Delete(ctx, k.keyService, key, ids...)
}
