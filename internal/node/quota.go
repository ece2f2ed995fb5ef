package node

import (
	"gopush/internal/quota"
)

// openQuota makes the limiter for all that clients write to the store.
func (n *Node) openQuota() *quota.Limiter {
	limiter := quota.New(quota.Config{Limits: n.quotaLimits, Space: n.store.Space, Log: log(n.log, "quota")})
	limiter.Register(n.metrics)
	n.tasks = append(n.tasks, limiter.Run)
	return limiter
}

func (n *Node) quotaLimits() quota.Limits {
	cfg := n.cfg.Load()
	return quota.Limits{
		Rate: cfg.ClientPublishRate, Bytes: int(cfg.ClientPublishBytes), Reserve: cfg.BackendReserve,
		MaxMessageBytes: int(cfg.MaxMessageBytes),
	}
}
