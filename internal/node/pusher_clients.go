package node

import (
	"gopush/internal/gateway"
	"gopush/internal/protocol/pusher"
)

// servePusherClients makes ln serve the WebSocket side of Pusher's protocol.
func (n *Node) servePusherClients(ln *gateway.Listener) {
	ln.ServeWebSocketIf(pusher.IsClientPath, pusher.New(pusher.Config{
		Apps: n.settings.pusherApps, Clients: n.access.clients, Reporter: n.pusherHooks,
	}))
}
