package node

import (
	"net/http"
	"slices"

	"gopush/internal/gateway"
	"gopush/internal/protocol/pusher"
	"gopush/internal/protocol/sse"
	"gopush/internal/web"
)

// adminRoutes returns the routes that features add to the admin listener ln.
func (n *Node) adminRoutes(ln *gateway.Listener) []web.Route {
	events := n.sseConfig(ln)
	events.Admission = web.AccessCheck
	routes := slices.Concat(n.admin.Routes(), n.users.Routes(n.admin.DescribeUser, n.erasure), n.presence.Routes(), n.inbox.Routes(), n.devices.Routes(), n.sender.Routes(), n.serverAPI.Routes(), n.pusherRoutes())
	routes = append(routes, n.streams.AdminRoutes(ln)...)
	routes = append(routes, n.schedules.Routes()...)
	routes = append(routes, n.userData.Routes()...)
	// A subscription reveals payloads, so it needs the admin right.
	return append(routes, web.Route{Pattern: "GET /v1/sub/{key}", Serve: events.Subscribe})
}

// publicStreams returns the routes of the public listener ln for subscriptions that begin with a
// request to net/http, and for presence, receipts, Web Push and Pusher's API.
func (n *Node) publicStreams(ln *gateway.Listener) []web.Route {
	events, socket, admit := n.sseConfig(ln), ln.WebSocket(centrifugePath), n.httpClients()
	routes := []web.Route{
		{Pattern: "GET /v1/sub/{key}", Serve: events.Subscribe},
		{Pattern: "GET /v1/sub", Serve: events.Subscribe},
		{Pattern: "GET " + centrifugePath, Serve: func(w http.ResponseWriter, r *http.Request) error {
			socket.ServeHTTP(w, r)
			return nil
		}},
		{Pattern: "POST /connection/http_stream", Serve: n.centrifuge.Stream(ln)},
		{Pattern: "GET /connection/sse", Serve: n.centrifuge.Stream(ln)},
		n.presence.PublicRoute(admit.Presence),
		{Pattern: "POST /emulation", Serve: n.centrifuge.Emulate(n.gateway)},
		pusher.HealthRoute(),
	}
	routes = append(routes, n.inbox.InboxRoutes(admit.InboxReader, admit.Subscriber)...)
	return slices.Concat(routes, n.inbox.PublicRoutes(admit.Subscriber), n.devices.PublicRoutes(admit.Subscriber), n.devices.PhoneRoutes(admit.User), n.pusherRoutes(), n.streams.PublicRoutes(ln))
}

func (n *Node) sseConfig(ln *gateway.Listener) sse.Config {
	return sse.Config{
		Listener: ln, Now: n.keys.Position, MaxKeyBytes: func() int { return int(n.settings.config().MaxKeyBytes) },
		MaxSubscriptions: func() int { return n.settings.config().MaxSubscriptionsPerConnection },
	}
}
