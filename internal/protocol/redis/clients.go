package redis

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/gateway"
	"gopush/internal/protocol/redis/command"
)

// VisitClients implements command.Clients. It visits the event loops one after another. Each loop
// handles only a few connections per iteration, so that its other work is not delayed.
func (p *Protocol) VisitClients(_ context.Context, visit func(*command.Client) (more bool)) {
	p.gateway.Visit(p, func(s gateway.Session) bool {
		client, ok := describeClient(s)
		return !ok || visit(&client)
	})
}

// KillClients implements command.Clients.
func (p *Protocol) KillClients(_ context.Context, match func(*command.Client) bool) (killed int) {
	p.gateway.Visit(p, func(s gateway.Session) bool {
		if client, ok := describeClient(s); ok && match(&client) {
			killed++
			s.Disconnect()
		}
		return true
	})
	return killed
}

// describeClient describes a connection. It returns false if the connection has not sent a command
// yet.
func describeClient(s gateway.Session) (command.Client, bool) {
	c, _ := s.State().(*client)
	if c == nil {
		return command.Client{}, false
	}
	return command.Client{
		ID: c.ID(), Session: c.Session, Subscriptions: c.Subscriptions, Addr: s.Peer(), LAddr: s.Local(),
		Age: time.Duration(s.Now()-c.connectedAt) * time.Second, Idle: s.Idle(), Blocked: s.IsWaiting(),
	}, true
}

// Register registers a gauge for the number of open connections of Redis clients.
func (p *Protocol) Register(reg prometheus.Registerer) {
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "gopush_redis_connections", Help: "Open connections of Redis clients."},
		func() float64 { return float64(p.gateway.NumUsingProtocol(p)) }))
}
