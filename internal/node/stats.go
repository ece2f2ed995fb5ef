package node

import (
	"gopush/internal/channel"
	"gopush/internal/web"
)

// legacyStats provides the counters for the gopush-cluster-compatible /stat route.
type legacyStats struct {
	hub      *channel.Hub
	settings *settings
}

func (s legacyStats) Channels() web.ChannelStats {
	c := &s.hub.Stats
	created, deleted := c.Created.Load(), c.Deleted.Load()
	return web.ChannelStats{Access: c.Subscribed.Load(), Create: created, Delete: deleted, Current: created - deleted}
}

func (s legacyStats) Messages() web.MessageStats {
	c := &s.hub.Stats
	failed := c.Failed.Load() + c.Unknown.Load() + c.Skipped.Load() + c.Refused.Load()
	return web.MessageStats{Succeed: c.Pushed.Load(), Failed: failed}
}

func (s legacyStats) Connections() web.ConnectionStats {
	c := &s.hub.Stats
	return web.ConnectionStats{Add: c.Subscribed.Load(), Remove: c.Unsubscribed.Load()}
}

func (s legacyStats) Config() map[string]any { return s.settings.config().Map() }
