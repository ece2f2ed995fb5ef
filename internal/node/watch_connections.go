package node

import "gopush/internal/gateway"

// maxConnections returns the effective connection limit: max_connections, or less if the file
// descriptor limit is too low.
func (n *Node) maxConnections() int {
	cfg := *n.cfg.Load()
	wanted := cfg.MaxConnections
	cfg.MaxConnections = 0 // makes limitsOf derive the limit from the file descriptors
	possible := limitsOf(&cfg).MaxConnections
	if wanted == 0 {
		return possible
	}
	return min(wanted, possible)
}

// connectionWatch logs a warning when clients are refused because of the connection limit. It logs
// again only after the number of connections has dropped by a tenth.
type connectionWatch struct {
	n       *Node
	refused int64 // the gateway's count of refused clients at the last check
	isFull  bool
}

// watchConnections logs the connection limit and returns a connectionWatch. An operator who expects
// a higher limit should learn that at startup, not from refused clients.
func (n *Node) watchConnections() *connectionWatch {
	n.log.Info("connections are limited", "max_connections", n.maxConnections(), "descriptors", descriptorLimit())
	return &connectionWatch{n: n}
}

func (w *connectionWatch) look() {
	before := w.refused
	w.refused = w.n.gateway.Stats.Closed[gateway.MaxConnections].Load()
	switch {
	case w.refused == before:
		w.isFull = w.isFull && w.n.gateway.Connections() > w.n.maxConnections()*9/10
		return
	case !w.isFull:
		w.n.log.Warn("too many connections: new clients are refused; raise max_connections and the limit of file descriptors, or add a node",
			"max_connections", w.n.maxConnections(), "descriptors", descriptorLimit(), "refused", w.refused-before)
	}
	w.isFull = true
}
