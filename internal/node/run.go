package node

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"gopush/internal/config/stores"
)

// Run serves until ctx ends, and then shuts the node down. It first drains the node, which keeps
// accepting pushes meanwhile. Then, within shutdown_timeout, it stops accepting connections, waits
// for HTTP requests and send queues, and disconnects the remaining clients. Finally it stops the
// links and the hub, and closes the store. It returns nil after a clean shutdown.
func (n *Node) Run(ctx context.Context) error {
	hubCtx, stopHub := context.WithCancel(context.WithoutCancel(ctx))
	clusterCtx, stopCluster := context.WithCancel(context.WithoutCancel(ctx))
	gatewayCtx, stopGateway := context.WithCancel(context.WithoutCancel(ctx))
	endLease := n.runLease(ctx)
	var hub, cluster, gateway, servers, revoked sync.WaitGroup
	hub.Go(func() { n.hub.Run(hubCtx) })
	hub.Go(func() { n.program.watchMemory(hubCtx, n.gateway, n.settings, n.log) })
	hub.Go(func() { n.certs.Watch(hubCtx) })
	for _, t := range n.tasks {
		hub.Go(func() { t(hubCtx) })
	}
	gateway.Go(func() { n.gateway.Run(gatewayCtx) })
	for _, s := range n.http {
		servers.Go(func() { s.serve(n.log) })
	}
	revoked.Go(func() { n.recheckConnections(ctx) })
	if n.member != nil {
		cluster.Go(func() { n.member.cluster.Run(clusterCtx) })
		n.drain.joinUnlessDraining() // join only now, when the node is already serving
		n.member.waitUntilOwner(ctx)
		n.notices.Check()
	}
	close(n.ready)

	revoked.Wait() // recheckConnections returns when ctx ends, so this waits for the shutdown
	n.drain.drainForShutdown()
	n.log.Info("stopping", "connections", n.gateway.Connections())
	timeout := time.Duration(n.settings.config().ShutdownTimeout)
	deadline, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	n.gateway.StopAccepting()
	// Give requests only half of the timeout, so that there is time to disconnect the remaining
	// clients even if a request hangs.
	n.finishRequests(deadline, timeout/2)
	n.gateway.DisconnectAll(deadline)
	stopGateway()
	gateway.Wait()
	servers.Wait()
	n.sendLastNotices(ctx, timeout/4)
	endLease()
	stopCluster()
	cluster.Wait()
	stopHub()
	hub.Wait()
	return errors.Join(n.storage.store.Close(), n.faults.close(), stores.RemoveTestData(ctx, n.settings.config()))
}

// finishRequests waits for the requests in progress, both in the event loops and in net/http. After
// timeout, it closes the connections of unfinished requests.
func (n *Node) finishRequests(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, s := range n.http {
		wg.Go(func() {
			if s.Shutdown(ctx) != nil {
				s.Close()
			}
		})
	}

	// The other requests continue after the timeout, so their notices then stay pending.
	finish := func(wait func(context.Context)) {
		n.notices.AddPending(1)
		wait(ctx)
		if ctx.Err() == nil {
			n.notices.AddPending(-1)
		}
	}
	wg.Go(func() { finish(n.gateway.EndPushes) })
	if n.rpc != nil {
		wg.Go(func() { finish(n.closeRPC) })
	}
	wg.Wait()
}

// withPendingNotice makes sendLastNotices wait for the calls of a handler. A request may still
// cause a notice after its connection has been closed.
func (n *Node) withPendingNotice(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.notices.AddPending(1)
		defer n.notices.AddPending(-1)
		next.ServeHTTP(w, r)
	})
}

// sendLastNotices keeps the end of this process from reloading the pages of the other nodes. It has
// a timeout of its own, because a client that does not read can use up shutdown_timeout.
//
// It does not wait for a job that the node began as the leader and that has outlasted the drain.
// Jobs rarely delete a message that a page shows, and that page then keeps it until its next load.
func (n *Node) sendLastNotices(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	n.notices.Leave(ctx)
}

// closeRPC closes the net/rpc connections. It stops waiting when ctx ends; the remaining calls
// finish on their own.
func (n *Node) closeRPC(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		n.rpc.Close()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
