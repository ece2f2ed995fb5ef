package node

import (
	"context"

	"gopush/internal/admin"
	"gopush/internal/admin/health"
)

// openAdmin creates the features for operators. Call it before the gateway and the cluster run.
func (n *Node) openAdmin() {
	n.openJournal()
	n.gateway.NameProtocols(speech)
	n.admin = admin.New(admin.Config{
		Name: nodeName(n.cfg.Load()), Hub: n.hub, Gateway: n.gateway, Groups: n.store, Records: n.recorded, Journal: &n.journal,
		Drain: n.drain, Monitor: monitor{n}, Cluster: n.cluster, Links: n.links, Registry: string(n.registry),
		Settings: n.adminSettings, Now: n.faults.now(), Log: log(n.log, "web"),
	})
	n.tasks = append(n.tasks, n.admin.Run)
}

func (n *Node) adminSettings() admin.Settings {
	cfg := n.cfg.Load()
	return admin.Settings{MaxKeyBytes: int(cfg.MaxKeyBytes), MaxStoredPerKey: cfg.MaxStoredPerKey, Relay: cfg.Relay == "on"}
}

// monitor implements admin.Monitor.
type monitor struct{ n *Node }

func (m monitor) Status() admin.NodeStatus                    { return m.n.status() }
func (m monitor) Needs() []admin.Need                         { return m.n.needs() }
func (m monitor) Metrics(ctx context.Context) *health.Metrics { return m.n.watched(ctx) }
func (m monitor) Risks() []health.Problem                     { return m.n.accessRisks() }

// task is a background job that runs as long as the node does. It must return when ctx ends.
type task func(ctx context.Context)
