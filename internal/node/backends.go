package node

import (
	"context"

	"gopush/internal/access/backends"
)

// openBackends tells the gateway which addresses belonged to backends before this node started.
func (n *Node) openBackends(ctx context.Context) {
	keeper := backends.New(n.storage.store, n.gateway)
	if err := keeper.Load(ctx); err != nil {
		n.log.Warn("the addresses of backends were not read; a backend can use the reserve of connections after its next request", "err", err)
	}
	n.tasks = append(n.tasks, keeper.Run)
}
