package gateway_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/channel"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
)

// concurrentClients is the number of clients whose store calls must be in progress at the same
// time. It is chosen to exceed two limits that must not apply to a shared store. The first is
// poolWorkers, the number of workers for a local store. The second is the number of reads that
// would fit into the memory budget of startGated if each read reserved enough for a large message.
const concurrentClients = 200

// gate blocks its callers until concurrentClients calls are in progress at the same time.
type gate struct {
	calls atomic.Int64
	open  chan struct{}
}

func newGate() *gate { return &gate{open: make(chan struct{})} }

func (g *gate) pass() {
	if g.calls.Add(1) == concurrentClients {
		close(g.open)
	}
	select {
	case <-g.open:
	case <-time.After(timeout):
	}
}

func (g *gate) await(t *testing.T) {
	t.Helper()
	select {
	case <-g.open:
	case <-time.After(timeout / 2):
		t.Fatalf("%d calls are in progress, want %d", g.calls.Load(), concurrentClients)
	}
}

// gatedHub is a hub whose methods ResumeShort and Info block at a gate. ResumeShort always reports
// that the backlog is too long.
type gatedHub struct {
	*channel.Hub
	*gate
}

func (d gatedHub) ResumeShort(context.Context, string, int64) (channel.Page, error) {
	d.pass()
	return channel.Page{}, channel.ErrNotShort
}

func (d gatedHub) Info(ctx context.Context, key string) (message.KeyInfo, error) {
	d.pass()
	return d.Hub.Info(ctx, key)
}

func startGated(t *testing.T, calls *gate) *server {
	t.Helper()
	return start(t, gateway.EngineAuto, func(c *gateway.Config) {
		c.Backlogs = gatedHub{c.Keys.(*channel.Hub), calls}
		c.Limits.MaxMemory, c.Limits.MaxMessageBytes = 256<<20, 1<<20
	})
}

func TestResumesShareRoundTrips(t *testing.T) {
	t.Parallel()
	calls := newGate()
	g := startGated(t, calls)
	var clients []*subscriberConn
	for i := range concurrentClients {
		key := fmt.Sprint("k", i)
		g.push(t, key, fmt.Sprintf("%q", key), time.Hour)
		d, err := subscribe(g.addr, key, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		clients = append(clients, d)
	}
	calls.await(t)
	for i, d := range clients {
		wantTexts(t, "the backlog", readTexts(t, d, 1), fmt.Sprint("k", i))
	}
}

func TestTokenChecksShareRoundTrips(t *testing.T) {
	t.Parallel()
	calls := newGate()
	g := start(t, gateway.EngineAuto, func(c *gateway.Config) {
		c.Backlogs = c.Keys.(*channel.Hub)
		c.Access = gateway.VerifyWith(func(string) (message.Credential, error) {
			calls.pass()
			return message.Credential{}, nil
		})
	})
	results := make(chan error, concurrentClients)
	for i := range concurrentClients {
		go func() {
			d, err := subscribe(g.addr, fmt.Sprint("k", i), -1)
			if err == nil {
				d.Close()
			}
			results <- err
		}()
	}
	calls.await(t)
	for range concurrentClients {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}

func TestBlockingReadsShareRoundTrips(t *testing.T) {
	t.Parallel()
	calls := newGate()
	g := &redisGateway{server: startGated(t, calls)}
	ln, addr := listenAs(t, g.Gateway, gateway.EngineAuto, gateway.Admin)
	ln.TrustLocal(new(trust.Rule))
	ln.ServeRedis(command.New(command.Config{
		Keys: g.hub, Now: time.Now, NodeInfo: func() command.NodeInfo { return command.NodeInfo{} },
		Limits: func() command.Limits {
			return command.Limits{MaxKeyBytes: 255, MaxMessageBytes: 1 << 20, MaxReplyBytes: [...]int{1 << 20, 1 << 20}}
		},
	}))
	g.addr = addr
	var clients []*redisClient
	for i := range concurrentClients {
		c := g.dial(t)
		fmt.Fprintf(c, "XREAD BLOCK 0 STREAMS k%d %s\r\n", i, []string{"$", "0"}[i%2])
		clients = append(clients, c)
	}
	calls.await(t)
	for i, c := range clients {
		g.push(t, fmt.Sprint("k", i), "new", time.Hour)
		if line, err := c.r.ReadString('\n'); line != "*1\r\n" {
			t.Fatalf("client %d got %q, %v, want the new message", i, line, err)
		}
	}
}
