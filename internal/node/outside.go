package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/link"
	"gopush/internal/config"
	"gopush/internal/gateway"
)

// Nodes exchange their settings to detect that they do not belong in one cluster. This file builds
// that description, and handles subscribers while the other nodes refuse this one.

// hello returns the first message that this node sends on a link. It adds the settings that all
// nodes of a cluster must share to self.
func (n *Node) hello(self link.Hello) link.Hello {
	cfg := n.cfg.Load()
	self.Auth, self.Limits = cfg.Auth, limitsToCompare(cfg)
	if s, ok := n.store.(interface{ Identity() string }); ok {
		self.Prefix, self.Store = cfg.RedisPrefix, s.Identity()
	}
	return self
}

// limitsToCompare returns the settings that should be equal on all nodes, but may differ during a
// rolling change.
func limitsToCompare(cfg *config.Config) map[string]string {
	return map[string]string{
		"max_message_bytes":       fmt.Sprint(cfg.MaxMessageBytes),
		"max_key_bytes":           fmt.Sprint(cfg.MaxKeyBytes),
		"max_stored_per_key":      fmt.Sprint(cfg.MaxStoredPerKey),
		"max_devices_per_key":     fmt.Sprint(cfg.MaxDevicesPerKey),
		"max_subscribers_per_key": fmt.Sprint(cfg.MaxSubscribersPerKey),
		"default_expire":          fmt.Sprint(cfg.DefaultExpire),
		"idempotency_window":      fmt.Sprint(cfg.IdempotencyWindow),
		"store_timeout":           fmt.Sprint(cfg.StoreTimeout),
		"cluster.session_timeout": fmt.Sprint(cfg.ClusterSessionTimeout),
		"relay":                   cfg.Relay,
	}
}

// outside is called with the reason when the other nodes refuse this node, and with nil when they
// accept it again. While it is refused, the node sends its subscribers to other nodes. They would
// otherwise miss the messages pushed there, and might read from a different store. A node that the
// others merely cannot reach keeps its subscribers and relays messages to them.
func (n *Node) outside(ctx context.Context, why error) {
	switch {
	case n.drain.active() != 0: // the drain is already sending subscribers away
	case why == nil || errors.Is(why, cluster.ErrNotReached):
		n.gateway.TurnAway(nil)
	default:
		n.gateway.TurnAway(&gateway.Away{Spread: elsewhere})
		cfg := n.cfg.Load()
		n.gateway.Drain(ctx, gateway.DrainPlan{Rate: cfg.DrainRate, Deadline: time.Now().Add(time.Duration(cfg.DrainTimeout))})
	}
}
