package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"gopush/internal/protocol/gopushcluster/legacyrpc"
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
	hasFinished := n.finishRequests(deadline, timeout/2)
	n.gateway.DisconnectAll(deadline)
	stopGateway()
	gateway.Wait()
	servers.Wait()
	// An unfinished request may still change the store, and its notice would then be lost.
	if hasFinished {
		n.sendLastNotices(ctx, timeout/4)
	}
	endLease()
	stopCluster()
	cluster.Wait()
	stopHub()
	hub.Wait()
	return errors.Join(n.storage.store.Close(), n.faults.close())
}

// finishRequests waits for the requests in progress, both in the event loops and in net/http. After
// timeout, it closes the connections of unfinished requests. It reports whether all have finished.
func (n *Node) finishRequests(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() { n.gateway.EndPushes(ctx) })
	for _, s := range n.http {
		wg.Go(func() {
			if s.Shutdown(ctx) != nil {
				s.Close()
			}
		})
	}
	if n.rpc != nil {
		wg.Go(func() { closeRPC(ctx, n.rpc) })
	}
	wg.Wait()
	return ctx.Err() == nil
}

// sendLastNotices keeps the end of this process from reloading the pages of the other nodes. It has
// a timeout of its own, because a client that does not read can use up shutdown_timeout.
func (n *Node) sendLastNotices(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	n.notices.Leave(ctx)
}

// closeRPC closes the net/rpc connections. It stops waiting when ctx ends; the remaining calls
// finish on their own.
func closeRPC(ctx context.Context, server *legacyrpc.Server) {
	done := make(chan struct{})
	go func() {
		server.Close()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}
