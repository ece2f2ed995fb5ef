package node

import (
	"slices"
	"time"

	"gopush/internal/auth"
	"gopush/internal/config"
	"gopush/internal/gateway"
)

// aroundMessage is how much larger than a message a command may be by default, and how large
// one is that carries none.
const aroundMessage = 64 << 10

// aroundPublish is how much larger than a message a frame of a client may be. A publish that exceeds
// max_message_bytes by less than this gets an error, and its client stays connected.
const aroundPublish = 1 << 20

// limitsOf returns what one connection may cost.
func limitsOf(cfg *config.Config) gateway.Limits {
	l := gateway.Limits{
		MaxKeyBytes: int(cfg.MaxKeyBytes), MaxHeadBytes: int(cfg.MaxHeadBytes),
		MaxPendingBytes: int(cfg.MaxPendingBytes), MaxPendingMessages: cfg.MaxPendingMessages,
		MaxArguments: cfg.MaxArguments, MaxSubscriptions: cfg.MaxSubscriptionsPerConnection,
		MaxJoining: cfg.MaxJoining, JoiningWait: time.Duration(cfg.JoiningWait),
		MaxConnections: cfg.MaxConnections, MaxMemory: maxMemory(cfg),
		MaxPerAddress: cfg.MaxConnectionsPerAddress, MaxHandshakesPerAddress: cfg.MaxHandshakesPerAddress,
		SlowConsumers:  slowConsumers(cfg),
		TrustedProxies: cfg.TrustedProxies, RequireProxyHeader: cfg.ProxyProtocol == "required",
		FirstPacketTimeout: time.Duration(cfg.FirstPacketTimeout), MinHeartbeat: time.Duration(cfg.MinHeartbeat),
	}
	l.MaxCommandBytes[gateway.Public] = aroundMessage
	l.MaxCommandBytes[gateway.Admin] = aroundMessage + int(cfg.MaxMessageBytes)
	if cfg.MaxCommandBytes > 0 {
		l.MaxCommandBytes[gateway.Public] = int(cfg.MaxCommandBytes)
		l.MaxCommandBytes[gateway.Admin] = int(cfg.MaxCommandBytes)
	}
	l.MaxMessageBytes = int(cfg.MaxMessageBytes)
	if slices.ContainsFunc(*rulesOf(cfg), func(r auth.Rule) bool { return r.Publish != auth.Nobody }) {
		l.MaxPublishFrame = l.MaxMessageBytes + aroundPublish
	}
	if limit := descriptorLimit(); l.MaxConnections == 0 {
		l.MaxConnections = max(limit-reservedDescriptors, limit/2)
	}
	return l
}

// slowConsumers returns what becomes of messages that connections do not read.
func slowConsumers(cfg *config.Config) (all []gateway.SlowConsumers) {
	policies := map[string]gateway.SlowPolicy{"close": gateway.SlowClose, "drop": gateway.SlowDrop, "latest": gateway.SlowLatest}
	for _, s := range cfg.SlowConsumers {
		all = append(all, gateway.SlowConsumers{Prefix: s.Prefix, Policy: policies[s.Policy]})
	}
	return all
}

// reservedDescriptors are for the store, the listeners and what else is not a connection;
// where there are few, half of them.
const reservedDescriptors = 256
