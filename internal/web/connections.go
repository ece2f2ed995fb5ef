package web

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Connections are those of clients, on all nodes. Its methods may be called by anyone at any time.
type Connections interface {
	// Find returns a page of connections. It asks the other nodes for a second at most.
	Find(ctx context.Context, q ConnectionQuery) (ConnectionPage, error)
	// Close closes the connection with an ID, and returns the first keys that it subscribed to; nil: it was not there.
	Close(ctx context.Context, id string) (keys []string, err error)
}

// ConnectionQuery says which connections to find. Nodes send it to each other as JSON.
type ConnectionQuery struct {
	Key     string       `json:"key,omitempty"` // that they subscribe to; "": any
	Network netip.Prefix `json:"network"`       // of the client; not valid: any
	Port    uint16       `json:"port,omitempty"`
	Node    string       `json:"node,omitempty"`
	Speaks  string       `json:"speaks,omitempty"`
	Slow    bool         `json:"slow,omitempty"`   // only those for which something waits
	Newest  bool         `json:"newest,omitempty"` // first, not those for which most waits
	After   string       `json:"after,omitempty"`  // ConnectionPage.Next
	Limit   int          `json:"limit"`
}

// ConnectionPage answers GET of connectionsPath.
type ConnectionPage struct {
	Connections []Connection `json:"connections"`
	Next        string       `json:"next,omitempty"` // the after of the next page; "": this is the last
	Missing     []string     `json:"missing"`        // nodes that did not answer
}

// Connection is one of a client.
type Connection struct {
	ID             string    `json:"id"` // not used again soon
	Node           string    `json:"node"`
	Address        string    `json:"address"`          // IP:PORT
	Speaks         string    `json:"speaks,omitempty"` // one of Speech; absent: nothing yet
	TLS            bool      `json:"tls"`
	Connected      time.Time `json:"connected"`
	Keys           []string  `json:"keys"`          // the first few, patterns included
	Subscriptions  int       `json:"subscriptions"` // how many there are
	QueuedBytes    int       `json:"queued_bytes"`
	QueuedMessages int       `json:"queued_messages"`
	SentUpTo       string    `json:"sent_up_to,omitempty"` // ID of the newest message that it has taken
}

// ErrAfter is why no page is found for a ConnectionQuery.After that is none.
var ErrAfter error = errParameter("after is the next of the page before")

// Speech returns what connections may speak.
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

// isChosen reports whether a parameter is the word chosen, and not the usual one.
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
