package gateway

import (
	"strings"
	"testing"
	"time"
)

func TestCheckLimitsNamesTheLimitThatTurnsClientsAway(t *testing.T) {
	t.Parallel()
	for want, reach := range map[string]func(*Gateway){
		"new clients get HTTP/1.1": func(g *Gateway) { g.memory.Streams.bytes.Store(g.memory.Limit() / 2) },
		"stalled TLS handshakes":   func(g *Gateway) { g.tls.queues[Public].evictedAt = time.Now() },
	} {
		g := newIdleGateway(Config{})
		reach(g)
		if err := g.CheckLimits(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("CheckLimits() = %v, want %q", err, want)
		}
	}
}
