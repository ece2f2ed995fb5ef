package redis

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"
)

const (
	// minMajorVersion is the oldest supported major version of Redis. Consumer groups count the
	// entries that they have read only since 7.0.
	minMajorVersion         = 7
	topologyRefreshInterval = 2 * time.Second
	// connectionsLog2 is the base-2 logarithm of the number of connections to each server. With two
	// connections, a large reply does not delay all other calls.
	connectionsLog2 = 1
)

// A pool holds the connections to Redis and the goroutines that use them. It sends commands as they
// are, and knows nothing about health checks, replicas or gopush's data.
type pool struct {
	rueidis.Client
	conns  connTracker
	info   infoCache
	direct directConn

	mu     sync.Mutex // prevents startGoroutine from starting a goroutine after Close
	closed atomic.Bool
	// background goroutines, including calls whose callers have stopped waiting
	running sync.WaitGroup
}

// connect detects the kind of Redis deployment at the addresses and connects to it. Retries by
// rueidis are disabled, because only this package knows which calls are safe to repeat.
func connect(cfg *Config) (_ *pool, err error) {
	p := &pool{info: infoCache{entries: map[string]cachedInfo{}}}
	o := rueidis.ClientOption{
		InitAddress:       cfg.Addresses,
		Username:          cfg.Username,
		Password:          cfg.Password,
		TLSConfig:         cfg.TLS,
		ClientName:        "gopush",
		DisableCache:      true,
		DisableRetry:      true,
		AlwaysPipelining:  true,
		PipelineMultiplex: connectionsLog2,
		BlockingPoolSize:  2 * maxWaitConns,
		ClusterOption:     rueidis.ClusterOption{ShardsRefreshInterval: topologyRefreshInterval},
	}
	o.Dialer.Timeout = probeTimeout
	o.ConnWriteTimeout, o.Dialer.KeepAlive = cfg.patience, cfg.patience/10
	o.DialCtxFn = func(ctx context.Context, addr string, dialer *net.Dialer, cfg *tls.Config) (net.Conn, error) {
		defer p.info.invalidate()
		defer p.direct.isStale.Store(true)
		return p.conns.dial(ctx, addr, dialer, cfg)
	}
	if cfg.SentinelMaster != "" {
		o.Sentinel = rueidis.SentinelOption{
			MasterSet:               cfg.SentinelMaster,
			TLSConfig:               cfg.TLS,
			Dialer:                  o.Dialer,
			ClientName:              "gopush",
			TopologyRefreshInterval: topologyRefreshInterval,
			Username:                cfg.SentinelUsername,
			Password:                cfg.SentinelPassword,
		}
		// By default, the Sentinels get the password of Redis. That is harmless for a Sentinel
		// without a password, which accepts any password.
		if cfg.Username == "" && cfg.SentinelPassword == "" {
			o.Sentinel.Password = cfg.Password
		}
	}
	p.direct.pool, p.direct.options = p, o
	if p.Client, err = rueidis.NewClient(o); err != nil {
		return nil, describeOpenError(cfg, err)
	}
	return p, nil
}

// Close closes the connections and waits for the goroutines. It may be called more than once.
func (p *pool) Close() {
	p.mu.Lock()
	wasClosed := p.closed.Swap(true)
	p.mu.Unlock()
	if !wasClosed {
		p.Client.Close()
		p.direct.closeSocket()
		p.running.Wait()
		p.direct.close()
	}
}

func (p *pool) isCluster() bool { return p.Mode() == rueidis.ClientModeCluster }

// slotOf returns the Redis Cluster slot of a Redis key.
func (p *pool) slotOf(name string) uint16 {
	command := p.B().Exists().Key(name).Build()
	return command.Slot()
}

func (p *pool) buildEvalSHA(c *scriptCall) rueidis.Completed {
	return p.B().Evalsha().Sha1(c.code().digest).Numkeys(int64(len(c.names))).Key(c.names...).Arg(c.args...).Build()
}

// buildEval returns an EVAL command with the script's text, for a server that has not cached it.
func (p *pool) buildEval(c *scriptCall) rueidis.Completed {
	return p.B().Eval().Script(c.code().text).Numkeys(int64(len(c.names))).Key(c.names...).Arg(c.args...).Build()
}

// doScripts sends the script calls as the commands that build returns, and returns their results.
func (p *pool) doScripts(ctx context.Context, calls []scriptCall, build func(*scriptCall) rueidis.Completed) []rueidis.RedisResult {
	return p.do(ctx, buildAll(calls, build)...)
}

func buildAll(calls []scriptCall, build func(*scriptCall) rueidis.Completed) []rueidis.Completed {
	commands := make([]rueidis.Completed, len(calls))
	for i := range calls {
		commands[i] = build(&calls[i])
	}
	return commands
}

// do sends commands, and returns their results.
func (p *pool) do(ctx context.Context, commands ...rueidis.Completed) []rueidis.RedisResult {
	return p.runInBackground(ctx, len(commands), func(ctx context.Context) []rueidis.RedisResult { return p.DoMulti(ctx, commands...) })
}

// runInBackground runs f in a goroutine and returns its n results, or n errors if ctx ends first.
// The goroutine is needed because rueidis ignores ctx while it waits for a connection.
//
// The context of f lasts at least probeTimeout. Many callers can share one connection attempt,
// which uses the first caller's deadline, so a short deadline would make them all fail.
func (p *pool) runInBackground(ctx context.Context, n int, f func(context.Context) []rueidis.RedisResult) []rueidis.RedisResult {
	until := time.Now().Add(probeTimeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.After(until) {
		until = deadline
	}
	done := make(chan []rueidis.RedisResult, 1)
	started := p.startGoroutine(func() {
		callCtx, cancel := context.WithDeadline(context.WithoutCancel(ctx), until)
		defer cancel()
		done <- f(callCtx)
	})
	if !started {
		return errorResults(n, errClosed)
	}
	select {
	case results := <-done:
		return results
	case <-ctx.Done():
		return errorResults(n, ctx.Err())
	}
}

// startGoroutine runs f in a goroutine that Close waits for. It returns false if the store is
// closed.
func (p *pool) startGoroutine(f func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed.Load() {
		return false
	}
	p.running.Go(f)
	return true
}

func errorResults(n int, err error) []rueidis.RedisResult {
	results := make([]rueidis.RedisResult, n)
	for i := range results {
		results[i] = rueidis.NewErrorResult(err)
	}
	return results
}

// readVersion returns the version of Redis. It uses HELLO, which every user may send, and falls
// back to INFO.
func (p *pool) readVersion(ctx context.Context) (string, error) {
	if hello, err := p.Do(ctx, p.B().Arbitrary("HELLO").Build()).AsMap(); err == nil {
		version := hello["version"]
		return version.ToString()
	}
	info, err := p.Do(ctx, p.B().Info().Section("server").Build()).ToString()
	_, rest, _ := strings.Cut(info, "redis_version:")
	version, _, _ := strings.Cut(rest, "\r\n")
	return version, err
}

// listMasters returns the clients of all masters, by address.
func (p *pool) listMasters(ctx context.Context) (map[string]rueidis.Client, error) {
	nodes := p.Nodes()
	if !p.isCluster() {
		addrs := slices.Sorted(maps.Keys(nodes))
		// The single master is listed as "-" instead of by its address. The cursors that Keys
		// returns contain this string, and must stay valid when a Sentinel failover changes the
		// address.
		return map[string]rueidis.Client{"-": nodes[addrs[0]]}, nil
	}
	for addr, node := range nodes {
		role, err := node.Do(ctx, node.B().Role().Build()).ToArray()
		if err != nil || len(role) == 0 {
			return nil, fmt.Errorf("role of %s: %w", addr, err)
		}
		if name, _ := role[0].ToString(); name != "master" {
			delete(nodes, addr)
		}
	}
	return nodes, nil
}
