package gateway_test

import (
	"os"
	"sync/atomic"
	"testing"

	"gopush/internal/gateway"
	"gopush/internal/protocol/gopushcluster"
	"gopush/internal/protocol/httppush"
	"gopush/internal/protocol/redis"
	"gopush/internal/protocol/redis/command"
)

func TestMain(m *testing.M) {
	gateway.Protocols.Subscribers = gopushcluster.Protocol{Heartbeats: new(atomic.Int64)}
	gateway.Protocols.Redis = func(g *gateway.Gateway, s *command.Server) gateway.RedisProtocol { return redis.New(g, s) }
	gateway.Protocols.Push = func(p gateway.Pushers, n *atomic.Int64) gateway.PushProtocol {
		return &httppush.Protocol{Pushers: p, Requests: n}
	}
	os.Exit(m.Run())
}
