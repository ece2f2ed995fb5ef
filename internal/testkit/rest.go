package testkit

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// A node is at rest when it has no clients, and its counters know that. A counter that stays up is
// a leak, which a short test would not notice otherwise. In production, it ends in refused clients.
var (
	// connectionGauges fall as soon as a connection has closed.
	connectionGauges = []string{
		"gopush_addresses", "gopush_connections_unproven", "gopush_redis_connections",
		"gopush_redis_connections_blocked", "gopush_users_online",
	}
	// workGauges fall when the work for a connection has ended, which needs a store and a backend
	// that respond.
	workGauges = []string{
		"gopush_joining", "gopush_tls_handshakes", "gopush_keys_subscribed", "gopush_memory_bytes",
		"gopush_inbox_bytes", "gopush_requests_waiting", "gopush_resumes_waiting", "gopush_hook_calls_pending",
	}
)

// AwaitRest waits until the node is at rest. The test must have closed its clients, except for the
// connections of http.DefaultClient.
func (n *Node) AwaitRest() {
	n.T.Helper()
	n.closeDefaultClient()
	var raised []string
	isAtRest := Poll(func() bool {
		metrics := n.tryScrape()
		raised = raisedSeries(metrics, slices.Concat(connectionGauges, workGauges))
		return hasNoClients(metrics) && len(raised) == 0
	})
	if !isAtRest {
		n.T.Errorf("the node does not return to rest: it has %s connections and %q", n.MetricText("gopush_connections"), raised)
	}
}

// checkRest runs at the end of every node's test, whose clients have usually closed by then. It
// fails the test if the node has no connections, but still counts some. It checks nothing if the
// node is frozen, or if connections remain, such as the links of a cluster.
func (n *Node) checkRest() {
	if n.T.Failed() || len(n.Ops) == 0 || !n.Process.Running() {
		return
	}
	n.closeDefaultClient()

	var metrics string
	PollFor(10*time.Millisecond, func() bool { metrics = n.tryScrape(); return hasNoClients(metrics) })
	isLeaking := func() bool { return hasNoClients(metrics) && len(raisedSeries(metrics, connectionGauges)) > 0 }
	if isLeaking() && !Poll(func() bool { metrics = n.tryScrape(); return !isLeaking() }) {
		n.T.Errorf("the node has no clients, but its metrics have %q", raisedSeries(metrics, connectionGauges))
	}
}

// hasNoClients reports whether the request for the metrics was the node's only connection.
func hasNoClients(metrics string) bool { return seriesText("gopush_connections", metrics) == "1" }

// raisedSeries returns the lines of the given gauges whose value is not 0.
func raisedSeries(metrics string, gauges []string) (raised []string) {
	for line := range strings.SplitSeq(metrics, "\n") {
		end := strings.IndexAny(line, "{ ")
		if end > 0 && slices.Contains(gauges, line[:end]) && !strings.HasSuffix(line, " 0") {
			raised = append(raised, line)
		}
	}
	return raised
}

// tryScrape is like scrape, but closes its connection, and returns "" if the node does not respond
// soon.
func (n *Node) tryScrape() string {
	c := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	response, err := c.Get(n.OpsURL("/metrics"))
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // The caller can use a part of the metrics.
	return string(body)
}

// A recordingTransport is the transport of http.DefaultClient. It knows its connections, because
// parallel tests share it, so none of them may call its method CloseIdleConnections.
type recordingTransport struct {
	*http.Transport
	conns sync.Map // from a net.Conn to the address that was dialled
}

// recordConns changes transport so that the result learns of its connections.
func recordConns(transport *http.Transport) *recordingTransport {
	r, dial := &recordingTransport{Transport: transport}, transport.DialContext
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := dial(ctx, network, addr)
		if err == nil {
			r.conns.Store(c, addr)
		}
		return c, err
	}
	return r
}

// closeDefaultClient closes the connections of http.DefaultClient to n. It does nothing in a
// package that does not call Main.
func (n *Node) closeDefaultClient() {
	r, ok := http.DefaultClient.Transport.(*recordingTransport)
	if !ok {
		return
	}
	listeners := slices.Concat(n.Public, n.Admin, n.Ops)
	for c, addr := range r.conns.Range {
		if slices.Contains(listeners, addr.(string)) {
			c.(net.Conn).Close()
			r.conns.Delete(c)
		}
	}
}
