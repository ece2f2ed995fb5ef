package node

import (
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/notify/wake"
)

// openWake creates n.wake. Call it when n.events and n.sender exist.
func (n *Node) openWake(cfg *config.Config) {
	wc := wake.Config{
		Jobs: n.jobs, Audience: n.notifying.audience, Sender: n.sender, Messages: n.notifying.messages,
		Store: n.storage.store, StoreTimeout: time.Duration(cfg.StoreTimeout), Namespaces: n.settings.namespaces, Nodes: n.peers(),
		Quota: n.quota, HasWebhook: func() bool { return n.settings.config().WebhookURL != "" }, Now: n.faults.now(), Log: partLogger(n.log, "wake"),
	}
	wc.WasErased, wc.WasKeyErased = n.users.WasErased, n.wasKeyErased
	if cfg.HasEvents() {
		wc.AppendEvents, wc.WebhookProgress = n.events.log.Append, n.events.webhook.Progress
	}
	n.wake = wake.New(wc)
	n.wake.Stats.Register(n.metrics)
	n.monitor.wake = &n.wake.Stats
	n.hub.SetDeadlines(n.wake)
}
