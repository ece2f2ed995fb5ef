package node

import (
	"gopush/internal/quota"
)

// openQuota makes the limiter for all that clients write to the store.
func (n *Node) openQuota() *quota.Limiter {
	limiter := quota.New(quota.Config{Limits: n.settings.quotaLimits, Space: n.storage.store.Space, Log: partLogger(n.log, "quota")})
	limiter.Register(n.metrics)
	n.tasks = append(n.tasks, limiter.Run)
	return limiter
}
