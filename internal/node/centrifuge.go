package node

import (
	"context"
	"time"

	"gopush/internal/protocol/centrifuge"
)

// openCentrifuge creates n.centrifuge, the protocol that serves the Centrifuge SDKs.
func (n *Node) openCentrifuge() {
	cfg := centrifuge.Config{
		Keys: n.keys, JWT: n.jwt, Rules: n.rules, Expire: func() time.Duration { return n.settings.Load().DefaultExpire }, Node: nodeName(n.cfg.Load()),
		Quota: n.quota, Log: log(n.log, "centrifuge"),
	}
	if n.cluster != nil {
		cfg.Forward = n.cluster.FeedClient
	}
	n.centrifuge = centrifuge.New(cfg)
}

// feedClient passes commands that arrived at another node to the client's connection on this node.
func (n *Node) feedClient(ctx context.Context, session, commands []byte) bool {
	return centrifuge.Feed(ctx, n.gateway, session, commands)
}
