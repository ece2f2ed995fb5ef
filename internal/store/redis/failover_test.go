package redis_test

import (
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// A forwarder is a proxy that acts like a DNS name or a virtual address. When its target changes,
// existing connections stay with the old server.
type forwarder struct {
	net.Listener
	to      atomic.Pointer[server.Server]
	running sync.WaitGroup
}

func startForwarder(t *testing.T, to *server.Server) *forwarder {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &forwarder{Listener: l}
	f.to.Store(to)
	f.running.Go(f.run)
	t.Cleanup(func() {
		l.Close()
		f.running.Wait() // the connections end when the store or the servers close
	})
	return f
}

func (f *forwarder) run() {
	for {
		c, err := f.Accept()
		if err != nil {
			return
		}
		f.running.Go(func() {
			defer c.Close()
			upstream, err := net.Dial("tcp", f.to.Load().Addr)
			if err != nil {
				return
			}
			defer upstream.Close()
			f.running.Go(func() {
				_, _ = io.Copy(upstream, c)
				upstream.Close()
			})
			_, _ = io.Copy(c, upstream)
		})
	}
}

// TestFailoverBehindOneAddress checks a failover behind one address, after which the old master
// still answers as a replica. Appends continue at the new master, and nothing is lost.
func TestFailoverBehindOneAddress(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{0, 1} {
		t.Run(fmt.Sprint("wait for replicas ", replicas), func(t *testing.T) {
			t.Parallel()
			master := server.StartRedis(t)
			name := startForwarder(t, master)
			next, third := server.StartRedisReplica(t, master), server.StartRedisReplica(t, master)
			s := mustOpen(t, redis.Config{Addresses: []string{name.Addr().String()}, WaitReplicas: replicas})
			underLoad(t, s, func(writers []*writer) {
				waitForProgress(t, writers)
				host, port, _ := net.SplitHostPort(next.Addr)
				send(t, rawClient(t, master.Addr), "FAILOVER", "TO", host, port)
				c := rawClient(t, next.Addr)
				eventually(t, "the replica is the master", func() bool { return infoField(t, c, "role") == "master" })
				send(t, rawClient(t, third.Addr), "REPLICAOF", host, port)
				eventually(t, "the new master has replicas", func() bool { return infoField(t, c, "connected_slaves") == "2" })
				name.to.Store(next)
				start := time.Now()
				waitForProgress(t, writers)
				t.Logf("appends resumed after %v", time.Since(start))
				if took := time.Since(start); took > 10*time.Second {
					t.Errorf("appends resumed after %v, want a second or two", took)
				}
			})
			eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
		})
	}
}
