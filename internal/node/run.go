package node

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

// Run serves until ctx ends, and then shuts the node down. It first drains the node, which keeps
// accepting pushes meanwhile. Then, within shutdown_timeout, it stops accepting connections, waits
// for HTTP requests and send queues, and disconnects the remaining clients. Finally it stops the
// links and the hub, and closes the store. It returns nil after a clean shutdown.
func (n *Node) Run(ctx context.Context) error {
	hubCtx, stopHub := context.WithCancel(context.WithoutCancel(ctx))
	clusterCtx, stopCluster := context.WithCancel(context.WithoutCancel(ctx))
	gatewayCtx, stopGateway := context.WithCancel(context.WithoutCancel(ctx))
	var hub, cluster, gateway, servers, revoked sync.WaitGroup
	hub.Go(func() { n.hub.Run(hubCtx) })
	hub.Go(func() { n.keepMemory(hubCtx) })
	hub.Go(func() { n.watchCertificates(hubCtx) })
	for _, t := range n.tasks {
		hub.Go(func() { t(hubCtx) })
	}
	gateway.Go(func() { n.gateway.Run(gatewayCtx) })
	for _, s := range n.http {
		servers.Go(func() { n.serve(s) })
	}
	revoked.Go(func() { n.endRevoked(ctx) })
	if n.cluster != nil {
		cluster.Go(func() { n.cluster.Run(clusterCtx) })
		n.drain.join() // the node is already serving when it joins
		n.awaitOwning(ctx)
	}
	close(n.ready)

	revoked.Wait() // returns when ctx ends
	n.drain.stop()
	n.log.Info("stopping", "connections", n.gateway.Connections())
	timeout := time.Duration(n.cfg.Load().ShutdownTimeout)
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	n.gateway.StopAccepting()
	// Leave time for the remaining clients even if a request hangs.
	n.endRequests(deadline, timeout/2)
	n.gateway.Dismiss(deadline)
	stopGateway()
	gateway.Wait()
	servers.Wait()
	stopCluster()
	cluster.Wait()
	stopHub()
	hub.Wait()
	return errors.Join(n.store.Close(), n.faults.close())
}

// endRevokedSoon signals endRevoked to check all connections.
func (n *Node) endRevokedSoon() {
	select {
	case n.reloaded <- struct{}{}:
	default: // a signal is already pending
	}
}

// endRevoked checks the connections each time the configuration or a certificate has been reloaded.
// It closes those whose API key is no longer valid, or whose certificate is not signed by an
// authority that is still trusted. It also ends the connections and subscriptions that depended on
// a withdrawn JWT key or on a rule that has changed.
func (n *Node) endRevoked(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.reloaded:
		}
		if closed := n.redis.EndRevoked(ctx); closed > 0 {
			n.log.Info("connections closed whose API key is none any more", "connections", closed)
		}
		n.endUntrusted(ctx)
		n.centrifuge.Recheck(ctx, n.gateway)
		if ended := n.gateway.EndWithdrawn(ctx, n.jwt.IsWithdrawn); ended > 0 {
			n.log.Info("subscriptions ended whose JWT is no longer accepted", "subscriptions", ended)
		}
	}
}

func (n *Node) serve(s httpServer) {
	if err := s.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		n.log.Error("HTTP ended", "addr", s.listener.Addr(), "err", err)
	}
}

// endRequests waits for the requests in progress, both in the event loops and in net/http. After
// timeout, it closes the connections of unfinished requests.
func (n *Node) endRequests(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var closing sync.WaitGroup
	closing.Go(func() { n.gateway.EndPushes(ctx) })
	for _, s := range n.http {
		closing.Go(func() {
			if s.Shutdown(ctx) != nil {
				s.Close()
			}
		})
	}
	if n.rpc != nil {
		closing.Go(func() { n.endRPC(ctx) })
	}
	closing.Wait()
}

// endRPC closes the net/rpc connections. It stops waiting when ctx ends; the remaining calls finish
// on their own.
func (n *Node) endRPC(ctx context.Context) {
	ended := make(chan struct{})
	go func() {
		n.rpc.Close()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
	}
}
