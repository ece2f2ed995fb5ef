package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster"
	"gopush/internal/cluster/overlap"
	"gopush/internal/cluster/serving"
	"gopush/internal/config"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// newLease returns the lease under which a node with a shared store serves clients.
func (n *process) newLease(cfg *config.Config, s *storage, self cluster.Process) *serving.Lease {
	host, _ := os.Hostname() // Without a host name, all nodes count as being on one machine.
	lc := serving.Config{
		Store:        s.shared,
		Self:         self,
		Place:        fmt.Sprint(host, n.sockets.addrs),
		Timeout:      time.Duration(cfg.ClusterSessionTimeout),
		Log:          partLogger(n.log, "cluster"),
		Rules:        func() string { return n.later.userKeys.Rules() },
		OnOtherRules: func() { n.later.userKeys.RequestScan() },
		CloseClients: n.closeClients,
		CatchUp: func(ctx context.Context) error {
			n.later.tokens.ForgetAll()
			return n.later.users.AwaitRevocations(ctx)
		},
	}
	if pool, ok := s.store.(poolOwner); ok {
		lc.OnCount = pool.ShareConnections
	}
	if cfg.ClusterRegistry != "" {
		lc.Ask = func(ctx context.Context, p cluster.Process, query string) ([]string, error) {
			return n.later.member.cluster.Peers().AskProcess(ctx, p, serving.Topic, query)
		}
	}
	return serving.New(lc)
}

// watchOverlap lets a node without a cluster share its store with another one during a deploy.
func (n *process) watchOverlap(lease *serving.Lease, hub *channel.Hub) {
	lease.FindRunning(context.Background())
	hub.WatchOverlap(lease.IsOverlapping)
	oc := overlap.Config{
		Others:         lease,
		Resync:         hub.ResyncAll,
		HasClients:     func() bool { return hasClients(hub, n.later.gateway) },
		HoldDepartures: func(wait time.Duration) { n.later.drain.holdDepartures(wait) },
		CloseClients:   n.closeClients,
		ReloadPages:    func() { n.later.notices.ReloadLocal() },
		CheckTokens:    func(ctx context.Context) { n.later.gateway.CheckRegisteredTokens(ctx) },
		Log:            partLogger(n.log, "cluster"),
	}
	n.tasks = append(n.tasks, func(ctx context.Context) { overlap.Run(ctx, oc) })
}

func (n *process) closeClients(ctx context.Context) { n.later.gateway.CloseClients(ctx) }

// hasClients reports whether users or subscribers are connected to this node.
func hasClients(hub *channel.Hub, g *gateway.Gateway) bool {
	return g.NumUsers() > 0 || hub.Stats.Subscribed.Load() > hub.Stats.Unsubscribed.Load()
}

// unreachable returns the other processes that use the store of a node without a cluster.
func (n *keyspace) unreachable(ctx context.Context) []string {
	if n.storage.lease == nil {
		return nil
	}
	return cluster.Unreachable(ctx, n.storage.lease, n.name)
}

// runLease takes the lease, and keeps it until the returned function is called. In a deploy, it
// returns when the previous instance has noticed this one.
func (n *Node) runLease(ctx context.Context) (stop func()) {
	lease := n.storage.lease
	if lease == nil {
		return func() {}
	}
	leaseCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	lease.Begin(leaseCtx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		lease.Run(leaseCtx)
	}()
	if n.member == nil && !lease.AwaitNotice(ctx) {
		// The previous instance may be cut off from the store, and believe that it is alone.
		_ = n.hub.BeginEpoch(ctx) // The store reports its own failures.
	}
	return func() {
		cancel()
		<-done
	}
}

// checkLease returns an error for a client's HTTP request while the node may not serve clients.
func (s *storage) checkLease() error {
	if s.lease == nil || s.lease.IsHeld() {
		return nil
	}
	return fmt.Errorf("%w: %w", message.ErrUnavailable, errNoLease)
}

var errNoLease = errors.New("this node is cut off from the others; try another node")

// withLease wraps the handler of a public listener. If the lease ends while a read is in progress,
// the client gets no response, because its access may have ended meanwhile.
func (s *storage) withLease(next http.Handler) http.Handler {
	if s.lease == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if began := time.Now(); r.Method == http.MethodGet && s.lease.IsHeld() {
			w = &leasedWriter{w, s.lease, began}
		}
		next.ServeHTTP(w, r)
	})
}

// leasedWriter aborts a response if the lease has ended since the request began.
type leasedWriter struct {
	http.ResponseWriter
	lease *serving.Lease
	began time.Time
}

func (w *leasedWriter) abortIfEnded() {
	if !w.lease.IsHeldSince(w.began) {
		panic(http.ErrAbortHandler)
	}
}

func (w *leasedWriter) Write(b []byte) (int, error) {
	w.abortIfEnded()
	return w.ResponseWriter.Write(b)
}

// Hijack implements http.Hijacker. The gateway guards a connection that it takes over.
func (w *leasedWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.abortIfEnded()
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

// Unwrap lets http.ResponseController reach the connection.
func (w *leasedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
