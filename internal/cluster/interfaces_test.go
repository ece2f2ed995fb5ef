package cluster_test

import (
	"gopush/internal/cluster"
	"gopush/internal/gateway"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/web"
)

var (
	_ gateway.Keys   = cluster.Gateway{}
	_ command.Keys   = (*cluster.Cluster)(nil)
	_ command.Remote = (*cluster.Cluster)(nil)
	_ web.Keys       = (*cluster.Cluster)(nil)
)
