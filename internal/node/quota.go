package node

import (
	"gopush/internal/quota"
)

// openQuota creates the limiter that restricts how much clients may write to the store.
func (n *Node) openQuota() *quota.Limiter {
	limiter := quota.New(quota.Config{Limits: n.settings.quotaLimits, Space: n.storage.store.Space, Log: partLogger(n.log, "quota")})
	limiter.Register(n.metrics)
	n.tasks = append(n.tasks, limiter.Run)
	return limiter
}
