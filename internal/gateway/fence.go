package gateway

import (
	"context"
	"time"
)

// A node that was frozen or cut off may have missed that a client's access has ended. It must not
// send that client anything newer, not even in the moment in which all goroutines resume at once.
//
// Every message and every result of a read reaches a loop through its input queue. So the loop asks
// Config.MayServe after it has taken items from the input queue, and before it handles them. If the
// answer is yes, the items are older than any request that the node may have missed.

// fence is the part of a loop that closes the clients' connections when the node may not serve them.
type fence struct {
	isClosed bool // Config.MayServe returned false at the last check
}

// fencedRetrySpread is the longest retry time for the clients of a node that may not serve them.
const fencedRetrySpread = time.Second

// Check closes the clients' connections if the node has lost the right to serve them.
func (f *fence) Check(l *loop) {
	mayServe := l.g.cfg.MayServe
	if mayServe == nil {
		return
	}
	wasClosed := f.isClosed
	f.isClosed = !mayServe()
	if f.isClosed && !wasClosed {
		f.closeClients(l)
	}
}

// Refuses reports whether the requests of c must not be served. If so, it has closed c.
func (f *fence) Refuses(l *loop, c *conn) bool {
	if !f.isClosed || !f.isPublicClient(l, c) {
		return false
	}
	f.closeClient(l, c)
	return true
}

// isPublicClient reports whether the open connection c belongs to a public listener, and not to a
// backend that pushes there.
func (f *fence) isPublicClient(l *loop, c *conn) bool {
	_, onlyPushes := l.protocolOf(c).(interface{ onlyPushes() })
	return c.kind() == Public && !onlyPushes
}

// closeClients closes all connections except those of backends that do not subscribe. It does so in
// one step, because nothing else may run in between.
func (f *fence) closeClients(l *loop) {
	l.eachConn(func(c *conn) {
		if c.state == open && (f.isPublicClient(l, c) || c.hasSubscriptions() || l.users.Of(c) != "") {
			f.closeClient(l, c)
		}
	})
}

// closeClient tells the client to reconnect. If requests are in progress, it closes the connection
// without a notice: their answers must not be sent, and the client could take the notice for one.
func (f *fence) closeClient(l *loop, c *conn) {
	if p := c.requestState(); p != nil && len(p.calls) > 0 {
		l.close(c, Draining)
		return
	}
	l.disconnect(c, Draining, (&Rejection{Spread: fencedRetrySpread}).retryTime())
}

// CloseClients closes the connections of all clients at once, and tells the clients to reconnect.
// It returns when that is done or ctx ends.
func (g *Gateway) CloseClients(ctx context.Context) {
	g.loops.RunOnAll(ctx, func(l *loop, done chan<- struct{}) {
		l.fence.closeClients(l)
		done <- struct{}{}
	})
}
