package node

import (
	"context"
	"errors"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/protocol/centrifuge"
)

// openCentrifuge creates n.centrifuge, the protocol that serves the Centrifuge SDKs.
func (n *Node) openCentrifuge() {
	cfg := centrifuge.Config{
		Keys: n.keys, JWT: n.jwt, Rules: n.rules, Expire: func() time.Duration { return n.settings.Load().DefaultExpire }, Node: nodeName(n.cfg.Load()),
		Quota: n.quota, Log: log(n.log, "centrifuge"),
	}
	if n.cfg.Load().Store == "redis" {
		cfg.Backlog = n.readBacklog
	}
	if n.cluster != nil {
		cfg.Keys, cfg.Forward = storedKeys{n.cluster, n.hub}, n.cluster.FeedClient
	}
	n.centrifuge = centrifuge.New(cfg)
}

// storedKeys reads the keys of a cluster without asking other nodes for their subscribers.
type storedKeys struct {
	centrifuge.Keys
	hub *channel.Hub
}

// Info implements centrifuge.Keys.
func (k storedKeys) Info(ctx context.Context, key string) (message.KeyInfo, error) {
	return k.hub.Info(ctx, key)
}

// readBacklog implements centrifuge.Backlog.
func (n *Node) readBacklog(ctx context.Context, key string, after int64) (messages []message.Message, last int64, isShort bool, err error) {
	b, err := n.hub.Backlog(ctx, key, after)
	if errors.Is(err, channel.ErrNotShort) {
		return nil, 0, false, nil
	}
	return b.Messages, b.Last, true, err
}

// feedClient passes commands that arrived at another node to the client's connection on this node.
func (n *Node) feedClient(ctx context.Context, session, commands []byte) bool {
	return centrifuge.Feed(ctx, n.gateway, session, commands)
}
