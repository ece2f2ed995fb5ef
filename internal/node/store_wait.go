package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"gopush/internal/config/certs"
	"gopush/internal/config/stores"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/web"
)

// If a shared store is not usable at startup, the node waits for it. It has these states:
//
//	bound    all addresses are bound, so that an address in use aborts the start at once
//	waiting  public and admin addresses are closed again; on ops addresses, /livez succeeds
//	         and /readyz says what the node is waiting for
//	open     all addresses are bound and served
//
// The waiting node refuses connections instead of accepting them and sending an error. Every
// client, backend and load balancer understands a refused connection, in every protocol. Such a
// caller tries another node at once, and a backend knows for certain that nothing was pushed.

// startupGracePeriod is enough time to connect to a working server. Clients that connect during
// this time are queued instead of refused.
const startupGracePeriod = time.Second

// awaitStore runs o. It waits for a shared store until ctx ends.
func (n *Node) awaitStore(ctx context.Context, o *stores.Opener) error {
	if o.Driver.Server == nil {
		return o.Run(ctx)
	}
	opened := make(chan error, 1)
	// If ctx ends, awaitStore does not wait for this goroutine, so a hanging server cannot delay
	// the exit.
	go func() { opened <- o.Run(ctx) }()
	grace := time.NewTimer(startupGracePeriod)
	defer grace.Stop()
	select {
	case err := <-opened:
		return err
	case <-ctx.Done():
		return ctx.Err()
	case <-grace.C:
	}
	n.sockets.closeClientSockets()
	stop, err := n.serveWaiting(o)
	defer stop()
	if err != nil {
		return err
	}
	select {
	case err = <-opened:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return err
	}
	return n.sockets.bindClientSockets(ctx)
}

// serveWaiting serves the ops addresses while the node waits for its store. The caller must call
// the returned function to stop serving, even if there is an error. The sockets stay open.
func (n *Node) serveWaiting(o *stores.Opener) (stop func(), err error) {
	var servers []*http.Server
	var serving sync.WaitGroup
	stop = func() {
		for _, s := range servers {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			if s.Shutdown(ctx) != nil {
				s.Close()
			}
			cancel()
		}
		serving.Wait()
		for _, s := range n.sockets.all {
			if s.kind == gateway.Ops {
				_ = s.Listener.(*net.TCPListener).SetDeadline(time.Time{})
			}
		}
	}
	cfg := n.waitingConfig(o)
	for _, s := range n.sockets.all {
		if s.kind != gateway.Ops {
			continue
		}
		cert, err := certs.Load(fmt.Sprintf("%v %v", s.kind, s.Addr()), s.addr, n.settings.config().TLSMinVersion)
		if err != nil {
			return stop, err
		}
		ln := net.Listener(borrowedListener{s.Listener.(*net.TCPListener)})
		if cert != nil {
			ln = tls.NewListener(ln, cert.ServerConfig())
		}
		server := newHTTPServer(web.Ops(cfg), n.settings.config(), n.log)
		if s.addr.Loopback() {
			server.ConnContext = n.settings.trust.ConnContext
		}
		// Disable keep-alive, so that no client stays connected to this temporary server after the
		// node has fully started.
		server.SetKeepAlivesEnabled(false)
		servers = append(servers, server)
		serving.Go(func() { _ = server.Serve(ln) }) // runs until stop is called
	}
	return stop, nil
}

// borrowedListener is a listener whose Close interrupts Accept without closing the socket.
// Resetting the deadline makes the socket usable again.
type borrowedListener struct{ *net.TCPListener }

func (l borrowedListener) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

// waitingConfig returns the configuration for the ops handlers while the store is not open.
func (n *Node) waitingConfig(o *stores.Opener) web.Config {
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	never := func() bool { return false }
	registerReadiness(metrics, never, never, never)
	return web.Config{
		Keys: unavailableKeys{opener: o}, Settings: n.settings.web.Load, Started: n.started, Level: n.level, Log: partLogger(n.log, "web"),
		ReadyChecks: []web.Check{{Name: "store", Err: o.WaitReason}}, MetricsHandler: promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}),
	}
}

// unavailableKeys stands in for web.Keys while the store is not open. Ops listeners call only Info.
type unavailableKeys struct {
	web.Keys
	opener *stores.Opener
}

// Info implements web.Keys.
func (k unavailableKeys) Info(context.Context, string) (message.KeyInfo, error) {
	return message.KeyInfo{}, fmt.Errorf("%w: %w", message.ErrUnavailable, k.opener.WaitReason())
}
