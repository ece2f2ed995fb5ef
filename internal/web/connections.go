package web

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Connections gives access to the client connections on all nodes. Its methods are safe for
// concurrent use.
type Connections interface {
	// Find returns a page of connections. It waits at most one second for the other nodes.
	Find(ctx context.Context, q ConnectionQuery) (ConnectionPage, error)
	// Close closes the connection with the given ID and returns the first few keys that it
	// subscribed to. It returns nil if there was no such connection.
	Close(ctx context.Context, id string) (keys []string, err error)
}

// ConnectionQuery says which connections to find. Nodes send it to each other as JSON.
type ConnectionQuery struct {
	Key     string       `json:"key,omitempty"` // a subscribed key; "" matches all
	Network netip.Prefix `json:"network"`       // client network; the zero value matches all
	Port    uint16       `json:"port,omitempty"`
	Node    string       `json:"node,omitempty"`
	Speaks  string       `json:"speaks,omitempty"`
	Slow    bool         `json:"slow,omitempty"`   // only connections with queued output
	Newest  bool         `json:"newest,omitempty"` // sort by newest first instead of longest queue
	After   string       `json:"after,omitempty"`  // ConnectionPage.Next of the previous page
	Limit   int          `json:"limit"`
}

// ConnectionPage is the response to GET /v1/connections.
type ConnectionPage struct {
	Connections []Connection `json:"connections"`
	Next        string       `json:"next,omitempty"` // cursor for the next page; "" on the last
	Missing     []string     `json:"missing"`        // nodes that did not answer
}

// Connection describes a client connection.
type Connection struct {
	ID             string    `json:"id"` // not reused for a long time
	Node           string    `json:"node"`
	Address        string    `json:"address"`          // IP:PORT
	Speaks         string    `json:"speaks,omitempty"` // one of Speech; absent until detected
	TLS            bool      `json:"tls"`
	Connected      time.Time `json:"connected"`
	Keys           []string  `json:"keys"`          // the first few keys and patterns
	Subscriptions  int       `json:"subscriptions"` // the total number of subscriptions
	QueuedBytes    int       `json:"queued_bytes"`
	QueuedMessages int       `json:"queued_messages"`
	SentUpTo       string    `json:"sent_up_to,omitempty"` // ID of the newest message sent
}

// ErrAfter is the error for an invalid ConnectionQuery.After.
var ErrAfter error = errParameter("after is the next of the page before")

// Speech returns the names of the protocols that a connection can use.
func Speech() []string { return []string{"tcp", "websocket", "redis", "centrifuge", "stream", "http"} }

func (l *listener) handleConnections() {
	l.handle(connectionsPath, keyed, methods{http.MethodGet: l.v1(l.findConnections)})
	l.handle(connectionsPath+"/{id}", keyed, methods{http.MethodDelete: l.v1(l.closeConnection)})
}

func (l *listener) findConnections(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := connectionQuery(r)
	if err != nil {
		return nil, err
	}
	page, err := l.cfg.Connections.Find(r.Context(), q)
	if err != nil {
		return nil, err
	}
	page.Connections, page.Missing = orEmpty(page.Connections), orEmpty(page.Missing)
	return page, nil
}

func connectionQuery(r *http.Request) (q ConnectionQuery, err error) {
	v, err := query(r, "key", "address", "node", "speaks", "show", "sort", "limit", "after")
	if err != nil {
		return q, err
	}
	q = ConnectionQuery{Key: v.Get("key"), Node: v.Get("node"), Speaks: v.Get("speaks"), After: v.Get("after")}
	if q.Speaks != "" && !slices.Contains(Speech(), q.Speaks) {
		return q, errParameter("speaks is one of %s", strings.Join(Speech(), ", "))
	}
	if q.Slow, err = isChosen(v.Get("show"), "show", "slow", "all"); err != nil {
		return q, err
	}
	if q.Newest, err = isChosen(v.Get("sort"), "sort", "connected", "pending"); err != nil {
		return q, err
	}
	if q.Limit, err = pageLimit(v.Get("limit")); err != nil {
		return q, err
	}
	if address := v.Get("address"); address != "" {
		if q.Network, q.Port, err = parseClients(address); err != nil {
			return q, errParameter("address is an IP address, IP:PORT or a network such as 192.0.2.0/24")
		}
	}
	return q, nil
}

// isChosen parses a parameter that has two allowed values, and reports whether its value is chosen.
// An empty value means usual.
func isChosen(value, name, chosen, usual string) (bool, error) {
	switch value {
	case chosen:
		return true, nil
	case usual, "":
		return false, nil
	}
	return false, errParameter("%s is %s or %s", name, chosen, usual)
}

// parseClients reads IP, IP:PORT or IP/BITS.
func parseClients(s string) (network netip.Prefix, port uint16, err error) {
	if network, err = netip.ParsePrefix(s); err == nil {
		return network.Masked(), 0, nil
	}
	if at, err := netip.ParseAddrPort(s); err == nil {
		ip := at.Addr().Unmap()
		return netip.PrefixFrom(ip, ip.BitLen()), at.Port(), nil
	}
	ip, err := netip.ParseAddr(strings.Trim(s, "[]"))
	ip = ip.Unmap()
	return netip.PrefixFrom(ip, ip.BitLen()), 0, err
}

// closeConnection closes a connection. The client may connect again.
func (l *listener) closeConnection(_ http.ResponseWriter, r *http.Request) (any, error) {
	rest, err := withoutReason(r)
	if err != nil {
		return nil, err
	}
	if _, err := query(rest); err != nil {
		return nil, err
	}
	id := r.PathValue("id")
	keys, err := l.cfg.Connections.Close(r.Context(), id)
	closed := 0
	if keys != nil {
		closed = 1
	}
	l.record(r, "disconnect a client", keys, map[string]any{"closed": closed, "id": id}, err)
	return map[string]int{"closed": closed}, err
}
