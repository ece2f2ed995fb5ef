// Package admin implements the features for operators: the routes behind the console and behind
// commands such as gopush top and gopush why. An operator can ask any node about all nodes.
//
//	request ─> web.Route ─> feature ─> peers.Question ─┬─> this node
//	                                                   └─> the other nodes
//
// Each feature has a file with its routes, its response types and its questions:
//
//	connections.go  list and close connections
//	keys.go         list keys and their consumer groups
//	status.go       status, problems and charts; the rules are in package health
//	why.go          what became of a message; the reasoning is in package why
//	audit.go        the audit log
//	drain.go        start, cancel and watch a drain
//	cluster.go      the nodes, and the owner of a key
//
// To add a route, add a web.Route to the routes method of its feature, and document it in
// docs/reference/http.md. The read right is enough for a route whose responses have no payloads. A
// test of package node records the right of every route. A new feature also needs a line in New.
package admin

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/access/auth"
	"gopush/internal/admin/why"
	"gopush/internal/channel"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/positions"
	"gopush/internal/feature/roster"
	"gopush/internal/feature/schedule"
	"gopush/internal/feature/streams"
	"gopush/internal/feature/userkeys"
	"gopush/internal/feature/users"
	"gopush/internal/gateway"
	"gopush/internal/gateway/records"
	"gopush/internal/namespace"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/web"
)

// Config holds the components of a node that the routes for operators use. All fields are required,
// unless their comments say otherwise.
type Config struct {
	Nodes   peers.Nodes
	Hub     *channel.Hub
	Gateway *gateway.Gateway
	Groups  store.Groups
	Items   store.Items
	Records *records.Store // nil if records_keep = 0
	// RecordsKeep is how long connection records are kept.
	RecordsKeep time.Duration
	// LastDelay returns the latest signals of a key after which this node's live pages had to take
	// turns, or the zero value. It may be nil.
	LastDelay func(key string) why.Delay
	Receipts  *positions.Service
	Wake      *wake.Service
	Streams   *streams.Service
	Rosters   *roster.Service
	Journal   *auditlog.Journal
	Drain     Drain
	Monitor   Monitor

	Cluster Cluster // nil on a single node

	Schedules *schedule.Service
	Devices   *devices.Service
	Users     *users.Service
	Access    func() *auth.Access // returns the current access rules
	UserKeys  *userkeys.Index
	LastLoss  func() store.Loss // returns the store's latest loss with a known cause; may be nil

	// WasShared reports whether another instance served clients at the given time; see why.Facts.
	// It is nil in a cluster, and with a store that is not shared.
	WasShared func(time.Time) bool
	// ResumeOf returns the ID of the Pusher app whose setting resume says how long the messages of
	// key are stored, or "" if another setting does.
	ResumeOf func(key string) string
	// ErasedWith returns the user whose erasure deletes key, or "" if there is none.
	ErasedWith func(key string) (user string)

	Settings func() Settings  // returns the current settings
	Now      func() time.Time // returns the time from which message IDs are derived
	Log      *slog.Logger
}

// Settings holds the settings that the routes for operators need. A reload of the configuration may
// change them.
type Settings struct {
	MaxKeyBytes     int
	MaxStoredPerKey int
	Namespaces      *namespace.Table
	Relay           bool // nodes serve subscribers of keys that they do not own
}

// Admin provides a node's features for operators, such as listing connections or starting a drain.
type Admin struct {
	features    []feature
	connections *connections
	health      *healthService
	records     *connectionRecords
	departures  *departures
}

// A feature is a group of routes for operators. Its routes method is called once for each admin
// listener.
type feature interface{ routes() []web.Route }

// New returns an Admin with all its features. It registers the queries (peers.Question) that the
// features exchange with other nodes, so call it before the cluster runs.
func New(cfg Config) *Admin {
	audit, health, records := newAuditReader(&cfg), newHealthService(&cfg), newConnectionRecords(&cfg)
	connections, departures := newConnections(&cfg), &departures{&cfg}
	return &Admin{connections: connections, health: health, records: records, departures: departures, features: []feature{
		connections,
		newKeyDirectory(&cfg),
		health,
		&explainer{&cfg, records, audit, departures},
		audit,
		newDrainControl(&cfg),
		&clusterInfo{&cfg},
	}}
}

// Routes returns the routes for one admin listener.
func (a *Admin) Routes() (all []web.Route) {
	for _, f := range a.features {
		all = append(all, f.routes()...)
	}
	return all
}

// Run checks the node's health and the list of nodes every second until ctx ends.
func (a *Admin) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { a.departures.run(ctx) })
	a.health.run(ctx)
	wg.Wait()
}

// EndStreams ends all current and future streaming responses, for which the shutdown of an
// http.Server would otherwise wait.
func (a *Admin) EndStreams() { a.health.endStreams() }
