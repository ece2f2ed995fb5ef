package node

import (
	"crypto/sha256"

	"gopush/internal/channel"
	commands "gopush/internal/protocol/redis"
	"gopush/internal/redis"
)

// Redis commands access keys through the hub, and connections through the gateway's Redis protocol.
var (
	_ redis.Keys    = (*channel.Hub)(nil)
	_ redis.Clients = (*commands.Protocol)(nil)
)

// adminReplies is the size limit for Redis replies on an admin connection, as a multiple of the
// limit on a public one.
const adminReplies = 16

func (n *Node) redisConfig() redis.Config {
	rc := redis.Config{
		Keys: n.keys, Groups: n.store, Batches: n.batches(), APIKey: n.isAPIKey, APIKeyHash: n.isAPIKeyHash, APIKeys: func() any { return n.settings.Load() },
		Rights: n.apiKey, Log: log(n.log, "redis"), Record: n.record, Limits: n.redisLimits, Facts: n.facts, Now: n.faults.now(),
		AdmitGroupWrite: n.quota.AdmitGroupWrite,
	}
	if n.cluster != nil {
		rc.Far = n.cluster
	}
	if n.tokens != nil {
		rc.Authorize, rc.Revocations = n.admitRedis, n.tokens.Revocations
	}
	return rc
}

// batches returns the store if it reads messages in batches, and otherwise nil.
func (n *Node) batches() channel.BatchReader {
	b, _ := n.store.(channel.BatchReader)
	return b
}

// isAPIKey reports whether secret belongs to the API key with the given name. If name is empty or
// "default", any API key matches.
func (n *Node) isAPIKey(name, secret string) bool {
	return n.isAPIKeyHash(name, sha256.Sum256([]byte(secret)))
}

// isAPIKeyHash is isAPIKey for the SHA-256 of the secret.
func (n *Node) isAPIKeyHash(name string, hash [sha256.Size]byte) bool {
	found, ok := n.settings.Load().APIKeys.CheckHash(hash)
	return ok && (name == "" || name == "default" || name == found)
}

func (n *Node) redisLimits() redis.Limits {
	cfg := n.cfg.Load()
	most := int(cfg.MaxPendingBytes)
	return redis.Limits{
		MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes),
		MaxReplyBytes: [...]int{most, adminReplies * most},
	}
}

// facts returns the node's data for the INFO command.
func (n *Node) facts() redis.Facts {
	cfg := n.cfg.Load()
	g, h := &n.gateway.Stats, &n.hub.Stats
	f := redis.Facts{
		Version: Version, Node: nodeName(cfg), Started: n.started,
		Connections: n.gateway.Connections(), Blocked: g.Blocked.Load(), Subscribers: h.Subscribed.Load() - h.Unsubscribed.Load(),
		Accepted: g.Accepted.Load(), Pushed: h.Pushed.Load(), Stored: h.Stored.Load(),
		Commands: n.redis.Stats.Commands.Load(), Durable: cfg.Store != "memory",
	}
	if len(n.addrs.Admin) > 0 {
		f.Addr = n.addrs.Admin[0].String()
	}
	return f
}
