package node

import (
	"net/http"

	"gopush/internal/gateway"
	"gopush/internal/protocol/sse"
	"gopush/internal/web"
)

// streams returns the routes for subscriptions that begin with a request to net/http. An admin
// listener has only one such route, with which administrators watch a key.
func (n *Node) streams(ln *gateway.Listener, kind gateway.Kind) []web.Stream {
	events := sse.Config{
		Listener: ln, Now: n.keys.Position, MaxKeyBytes: func() int { return int(n.cfg.Load().MaxKeyBytes) },
		MaxSubscriptions: func() int { return n.cfg.Load().MaxSubscriptionsPerConnection },
	}
	if kind == gateway.Admin {
		events.Admission = web.Admission
	}
	ofKey := web.Stream{Method: http.MethodGet, Pattern: "/v1/sub/{key}", Serve: events.Subscribe}
	if kind == gateway.Admin {
		return []web.Stream{ofKey}
	}
	socket := ln.WebSocket(centrifugePath)
	return []web.Stream{
		ofKey,
		{Method: http.MethodGet, Pattern: "/v1/sub", Serve: events.Subscribe},
		{Method: http.MethodGet, Pattern: centrifugePath, Serve: func(w http.ResponseWriter, r *http.Request) error {
			socket.ServeHTTP(w, r)
			return nil
		}},
		{Method: http.MethodPost, Pattern: "/connection/http_stream", Serve: n.centrifuge.Stream(ln)},
		{Method: http.MethodGet, Pattern: "/connection/sse", Serve: n.centrifuge.Stream(ln)},
		{Method: http.MethodPost, Pattern: "/emulation", Serve: n.centrifuge.Emulate(n.gateway)},
	}
}
