package node

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"gopush/internal/gateway"
)

// nearLimitPercent is the use of a limit at which the status reports the problem limit_near.
const nearLimitPercent = 80

// A limitUse says how much of a limit is used. A limit of 0 does not apply.
type limitUse struct {
	used, limit int64
	text        string // the format for the percentage, with the consequence and the remedy
}

// limitUses lists the limits that a deployment can approach slowly and unnoticed. Connections and
// their memory have problems of their own.
func (n *features) limitUses() []limitUse {
	cfg := n.settings.config()
	revoked, maxRevoked := n.users.CountRevoked()
	uses := []limitUse{
		{int64(revoked), int64(maxRevoked), "revocations are at %d %% of their limit, at which the oldest end early or bans and erasures fail, so let your tokens expire sooner and lower revocations_keep"},
		{int64(n.hub.Patterns()), int64(cfg.MaxPatterns), "subscribed patterns are at %d %% of max_patterns, at which new patterns are refused, so raise that setting"},
	}
	if n.events.keeper != nil {
		uses = append(uses, limitUse{n.events.keeper.BacklogPercent(), 100, "unread events take %d %% of the space for events, beyond which the oldest are lost, so repair the webhook or the consumer group that is behind, or raise events_max_bytes"})
	}
	// Other problems report a store that already refuses data.
	if space := n.quota.Report(); space.Refusal == nil && n.storage.checkHealth() == nil {
		uses = append(uses,
			limitUse{space.Capacity - space.Free, space.Capacity, "the store is at %d %% of its capacity, at which pushes fail, so enlarge it (maxmemory in Redis) or keep fewer messages"},
			limitUse{space.Clients, int64(cfg.ClientStoreBytes), "the data of clients is at %d %% of client_store_bytes, at which it is refused, so raise that setting"})
	}
	return uses
}

// checkLimits returns an error that names the limits that are nearly reached, or nil.
func (n *features) checkLimits() error {
	var causes []string
	for _, u := range n.limitUses() {
		if u.limit > 0 && 100*u.used/u.limit >= nearLimitPercent {
			causes = append(causes, fmt.Sprintf(u.text, 100*u.used/u.limit))
		}
	}
	if len(causes) == 0 {
		return nil
	}
	return errors.New(strings.Join(causes, ". Also, "))
}

// maxConnections returns the effective connection limit: that of the gateway, or less if the file
// descriptor limit is too low.
func maxConnections(g *gateway.Gateway, s *settings) int {
	return min(g.Limits().MaxConnections, possibleConnections(s.config().Loops))
}

// connectionLimitWatch logs a warning when clients are refused because of the connection limit. It
// logs again only after the number of connections has dropped by a tenth.
type connectionLimitWatch struct {
	gateway  *gateway.Gateway
	settings *settings
	log      *slog.Logger

	refused int64 // the gateway's count of refused clients at the last check
	isFull  bool
}

// newConnectionLimitWatch logs the connection limit and returns a connectionLimitWatch. An operator
// who expects a higher limit should learn that at startup, not from refused clients.
func newConnectionLimitWatch(g *gateway.Gateway, s *settings, log *slog.Logger) *connectionLimitWatch {
	log.Info("connections are limited", "max_connections", maxConnections(g, s), "descriptors", descriptorLimit())
	return &connectionLimitWatch{gateway: g, settings: s, log: log}
}

func (w *connectionLimitWatch) check() {
	before := w.refused
	w.refused = w.gateway.Stats.Closed[gateway.MaxConnections].Load()
	switch {
	case w.refused == before:
		w.isFull = w.isFull && w.gateway.Connections() > maxConnections(w.gateway, w.settings)*9/10
		return
	case !w.isFull:
		w.log.Warn("too many connections: new clients are refused; raise max_connections and the limit of file descriptors, or add memory or a node",
			"max_connections", maxConnections(w.gateway, w.settings), "descriptors", descriptorLimit(), "refused", w.refused-before)
	}
	w.isFull = true
}
