package node

import (
	"gopush/internal/feature/presence"
	"gopush/internal/feature/roster"
	"gopush/internal/gateway"
)

// openPresence creates n.presence, which observes the gateway. Call it before the gateway and the
// cluster run. The argument may be nil.
func (n *Node) openPresence(occupancy presence.Occupancy) {
	var rooms *gateway.Rooms
	cfg := presence.Config{
		Nodes: n.peers(), Namespaces: n.settings.namespaces, Occupancy: occupancy, Log: partLogger(n.log, "presence"),
		Observe: func(o gateway.Observer) presence.Rooms {
			rooms = n.gateway.Observe(o)
			return rooms
		},
	}
	n.presence = presence.New(cfg)
	n.presence.Register(n.metrics, &rooms.NoticeStats)
	n.tasks = append(n.tasks, n.presence.Run)
	n.openRosters()
}

// openRosters connects the gateway's rosters to those of the other nodes.
func (n *Node) openRosters() {
	n.rosters = roster.New(roster.Config{Nodes: n.peers(), Table: n.gateway.Rosters(), Subscribers: n.hub, Connections: n.countPusherConnections})
	n.tasks = append(n.tasks, n.rosters.Run)
}
