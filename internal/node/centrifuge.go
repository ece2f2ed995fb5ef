package node

import (
	"context"
	"time"

	"gopush/internal/protocol/centrifuge"
)

// openCentrifuge makes what serves the Centrifuge SDKs.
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

// feedClient gives a client of this node commands that came to another one.
func (n *Node) feedClient(ctx context.Context, session, commands []byte) bool {
	return centrifuge.Feed(ctx, n.gateway, session, commands)
}
