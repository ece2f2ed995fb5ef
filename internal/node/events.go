package node

import (
	"errors"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/events"
	"gopush/internal/feature/events/keeper"
	"gopush/internal/feature/occupancy"
	"gopush/internal/feature/webhook"
)

// backendEvents has the components that produce and deliver the events for the backend.
type backendEvents struct {
	// These fields are nil while events are off.
	log       *events.Log
	occupancy *occupancy.Tracker
	webhook   *webhook.Sender
	keeper    *keeper.Keeper

	logStats       events.Stats
	occupancyStats occupancy.Stats
	webhookStats   webhook.Stats
}

// openEvents creates n.events. Call it when n.users, n.quota, n.drain and n.monitor exist.
func (n *Node) openEvents(cfg *config.Config) {
	e := new(backendEvents)
	n.events, n.monitor.events = e, e
	e.logStats.Register(n.metrics)
	e.occupancyStats.Register(n.metrics)
	e.webhookStats.Register(n.metrics)
	if !cfg.HasEvents() {
		return
	}
	nodes, storeTimeout := n.peers(), time.Duration(cfg.StoreTimeout)
	e.log = events.NewLog(n.hub, nodes, func() time.Duration { return n.settings.eventLimits().Lifetime() }, &e.logStats)
	e.occupancy = occupancy.New(occupancy.Config{
		Nodes: nodes, Events: e.log, Items: n.storage.store, Timeout: 2 * storeTimeout, Stats: &e.occupancyStats, Log: partLogger(n.log, "events"),
		Grace: func() time.Duration { return time.Duration(n.settings.config().EventsGrace) }, Admit: n.admitVisit,
	})
	e.webhook = webhook.New(webhook.Config{
		Endpoint: n.settings.webhookEndpoint, Store: n.storage.store, StoreTimeout: storeTimeout, IsVolatile: !n.storage.traits.Durable, Nodes: nodes,
		Appended: e.log.Appended(), UserAgent: "gopush/" + Version, Stats: &e.webhookStats, Log: partLogger(n.log, "webhook"),
	})
	e.keeper = keeper.New(keeper.Config{
		Nodes: nodes, Events: e.log, Store: n.storage.store, Timeout: 2 * storeTimeout, Limits: n.settings.eventLimits, Current: n.versions.Current,
		Delivered: n.webhookPosition, OnLoss: e.occupancy.Recheck, StateFile: n.eventsStateFile(cfg), Log: partLogger(n.log, "events"),
	})
	n.hub.OnRemove(e.keeper.NoteDeleted)
	n.users.Observe(e.occupancy)
	n.drain.onDisconnecting = e.occupancy.BeginDrain
	n.tasks = append(n.tasks, e.occupancy.Run, e.webhook.Run, e.keeper.Run)
}

func (s *settings) webhookEndpoint() webhook.Endpoint {
	cfg := s.config()
	return webhook.Endpoint{URL: cfg.WebhookURL, Keys: cfg.WebhookKeys(), Timeout: time.Duration(cfg.WebhookTimeout)}
}

// checkReload returns an error if cfg would turn events on or off.
func (e *backendEvents) checkReload(cfg *config.Config) error {
	if cfg.HasEvents() != (e.log != nil) {
		return errors.New("webhook.url: this change turns events on or off, which needs a restart; with events = true, a reload can set and remove the URL")
	}
	return nil
}

// reloaded is called when a new configuration is in use.
func (e *backendEvents) reloaded() {
	if e.webhook != nil {
		e.webhook.Reload()
	}
}
