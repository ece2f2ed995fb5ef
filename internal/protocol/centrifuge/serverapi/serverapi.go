// Package serverapi serves Centrifugo's HTTP server API, so that backends can keep using
// Centrifugo's libraries. docs/migrate/centrifugo.md lists the methods.
//
//	POST /api/METHOD  {…}                                  ─> {"result":…} or {"error":…}
//	POST /api/batch   {"commands":[{"METHOD":{…}},…]}      ─> {"replies":[{"METHOD":…},…]}
//	POST /api         {"method":"METHOD","params":{…}} …   ─> one line for each command
//
// All three forms are parsed into a list of commands, which run in order. A Centrifugo channel is a
// key, and an offset is a message ID.
package serverapi

import (
	"context"
	"log/slog"
	"time"

	"gopush/internal/actions"
	"gopush/internal/feature/presence"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/peers"
	"gopush/internal/protocol/centrifuge"
	"gopush/internal/store"
	"gopush/internal/web"
)

// Keys gives access to the keys of all nodes. *channel.Hub and *cluster.Cluster implement it.
type Keys interface {
	Publish(ctx context.Context, pushes []message.Push) []message.Result
	Trim(ctx context.Context, key string, keep int, minID int64) (int, error)
	FindSubscribed(ctx context.Context, pattern string, limit int) ([]string, error)
	CountSubscribers(ctx context.Context, keys []string) ([]int, error)
}

// Config holds the parts of the node that the API needs. All fields are required.
type Config struct {
	Nodes      peers.Nodes
	Keys       Keys
	Items      store.Items
	Gateway    *gateway.Gateway
	Clients    *actions.Service
	Centrifuge *centrifuge.Protocol
	Presence   *presence.Presence
	Namespaces func() *namespace.Table
	Describe   func() NodeInfo // describes this node for the method "info"; it need not set Clients
	// EndWebPush removes the Web Push subscriptions that user has for key, or for all keys if key is
	// empty.
	EndWebPush func(ctx context.Context, key, user string) error
	Log        *slog.Logger
}

// API serves the server API.
type API struct {
	cfg      Config
	repeats  repeatFilter
	controls peers.Command[controlRequest, outcome]
	info     peers.Question[struct{}, NodeInfo]
}

// commandTimeout limits the work for one command, whether or not its caller is still waiting.
const commandTimeout = 30 * time.Second

// New returns an API. Call it before the cluster runs.
func New(cfg Config) *API {
	a := &API{cfg: cfg}
	a.repeats.init(cfg.Items)
	a.controls = peers.NewCommand(cfg.Nodes, "api.control", a.controlLocal)
	a.info = peers.NewQuestion(cfg.Nodes, "api.info", a.describeLocal)
	return a
}

// Routes returns the routes for the admin listeners. Any API key may call them, and each command
// then checks its own right.
func (a *API) Routes() []web.Route {
	return []web.Route{
		{Pattern: "POST /api", Backend: true, Right: web.AnyRight, CentrifugoKeys: true, Serve: a.serveLines},
		{Pattern: "POST /api/{method}", Backend: true, Right: web.AnyRight, CentrifugoKeys: true, Serve: a.serveMethod},
	}
}
