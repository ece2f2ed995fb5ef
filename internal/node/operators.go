package node

import (
	"context"

	"gopush/internal/web"
)

// serveOperators adds the operators' APIs to cfg. They cover all nodes of the cluster.
func (n *Node) serveOperators(cfg *web.Config) {
	n.openJournal()
	cfg.Record = n.record
	n.drain.answerOperators()
	cfg.Connections = n.connections()
	cfg.Health = n.health()
	cfg.Directory = n.directory()
	done := n.audit()
	cfg.Audit, cfg.Explainer = done, n.explainer(done)
}

// task is a background job that runs as long as the node does. It must return when ctx ends.
type task func(ctx context.Context)
