package cluster_test

import (
	"gopush/internal/cluster"
	"gopush/internal/gateway"
	"gopush/internal/redis"
	"gopush/internal/web"
)

var (
	_ gateway.Keys = cluster.Gateway{}
	_ redis.Keys   = (*cluster.Cluster)(nil)
	_ redis.Far    = (*cluster.Cluster)(nil)
	_ web.Keys     = (*cluster.Cluster)(nil)
)
