package node

import (
	"cmp"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/deletions"
	"gopush/internal/feature/versions"
)

// openVersions creates n.versions and n.deletions.
func (n *Node) openVersions(cfg *config.Config) {
	n.deletions = deletions.New(n.peers(), n.notices, n.hub.NotifyDeleted)
	n.deletions.RegisterMetrics(n.metrics)
	n.versions = versions.New(versions.Config{
		Store: n.storage.store, Remove: n.hub.Delete, OnRemove: n.hub.NoteRemoved, OnDelete: n.deletions.Report,
		MaxStored: func(key string) int { return cmp.Or(n.settings.maxStored(key), n.settings.config().MaxStoredPerKey) },
		Timeout:   2 * time.Duration(cfg.StoreTimeout), Now: n.faults.now(),
	})
	n.hub.SetVersions(n.versions)
	n.versions.Serve(n.jobs)
	n.tasks = append(n.tasks, n.deletions.Run)
}
