package node

import (
	"net"
	"time"

	"gopush/internal/cluster/legacyrpc"
	"gopush/internal/cluster/link"
	"gopush/internal/gateway"
	"gopush/internal/protocol/gopushcluster"
	"gopush/internal/protocol/httppush"
	"gopush/internal/trust"
	"gopush/internal/web"
)

// Where clients connect by WebSocket.
const (
	subscriberPath = "/sub"
	centrifugePath = "/connection/websocket"
)

// serveProtocols has clients of ln served, in the order in which their first bytes are compared. net/http has what is HTTP.
func (n *Node) serveProtocols(ln *gateway.Listener, kind gateway.Kind) {
	subscribers := gopushcluster.Protocol{Heartbeats: &n.gateway.Stats.Heartbeats}
	ln.ServeWebSocket(subscriberPath, subscribers)
	ln.ServeWebSocket(centrifugePath, n.centrifuge)
	switch kind {
	case gateway.Public:
		ln.Serve(gateway.Service{Protocol: n.commands, Match: n.commands.Match})
	case gateway.Admin:
		n.serveNodes(ln)
		ln.Serve(gateway.Service{Protocol: n.commands, Match: n.commands.MatchAny})
	}
	ln.Serve(gateway.Service{Protocol: subscribers, Match: subscribers.Match})
}

// servePushes has plain pushes of backends served, which admin judges.
func (n *Node) servePushes(ln *gateway.Listener, admin *web.AdminHandler) {
	pushes := &httppush.Protocol{
		Pushers: admin.Pushes, Requests: &n.gateway.Stats.PushRequests,
		Idle: time.Duration(n.cfg.Load().HTTPIdleTimeout),
	}
	ln.Serve(gateway.Service{Protocol: pushes, Match: pushes.Match, Requests: true})
}

// serveNodes has other nodes served, and processes of gopush-cluster. They get their connections for good.
func (n *Node) serveNodes(ln *gateway.Listener) {
	if n.links != nil {
		ln.Serve(gateway.Service{
			Match: gateway.MatchCommand(link.Command), Count: &n.gateway.Stats.HandedToLinks,
			Hijack: func(conn net.Conn, unread []byte, _ trust.Caller) {
				n.links.Accept(conn, unread) // who proves the secret of the cluster, wherever it is
			},
		})
	}
	if n.rpc != nil {
		ln.Serve(gateway.Service{
			Match: matchRPC, Count: &n.gateway.Stats.HandedToRPC,
			Hijack: func(conn net.Conn, unread []byte, from trust.Caller) {
				go n.rpc.Serve(gateway.Begun(conn, unread), from) // until n.rpc is closed
			},
		})
	}
}

func matchRPC(first []byte) gateway.Match {
	switch yes, undecided := legacyrpc.First(first); {
	case yes:
		return gateway.Yes
	case undecided:
		return gateway.NeedMore
	}
	return gateway.No
}
