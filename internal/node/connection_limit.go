package node

import (
	"log/slog"

	"gopush/internal/gateway"
)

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
