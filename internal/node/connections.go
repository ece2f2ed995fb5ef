package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopush/internal/cluster"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/protocol/centrifuge"
	"gopush/internal/protocol/gopushcluster"
	"gopush/internal/protocol/httppush"
	commands "gopush/internal/protocol/redis"
	"gopush/internal/web"
)

// connections implements web.Connections. It lists and closes client connections on all nodes.
type connections struct {
	self    string // name of this node
	gateway *gateway.Gateway
	list    cluster.Question[web.ConnectionQuery, listed]
	// close takes a gateway.Place.Number and returns the result of Disconnect.
	close cluster.Question[uint64, []string]
}

// connections returns the node's implementation of web.Connections. Call it before the gateway
// runs.
func (n *Node) connections() web.Connections {
	n.gateway.NameProtocols(speech)
	c := &connections{self: nodeName(n.cfg.Load()), gateway: n.gateway}
	c.list = cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "connections", c.own)
	c.close = cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "disconnect", c.closeOwn)
	return c
}

// speech returns the name of a protocol, which is one of web.Speech.
func speech(p gateway.Protocol, webSocket bool) string {
	switch p.(type) {
	case gopushcluster.Protocol:
		if webSocket {
			return "websocket"
		}
		return "tcp"
	case *centrifuge.Protocol:
		return "centrifuge"
	case *commands.Protocol:
		return "redis"
	case *httppush.Protocol:
		return "http"
	}
	return "stream" // the protocols of package sse
}

// place is the position of a connection in a cluster-wide listing. Connections are ordered by
// descending rank, then by node, then by number.
type place struct {
	gateway.Place
	node string
}

// String formats p as a pagination cursor: RANK:NODE-NUMBER.
func (p place) String() string { return strconv.FormatInt(p.Rank, 10) + ":" + p.id() }

// id returns the connection's ID: NODE-NUMBER.
func (p place) id() string { return p.node + "-" + strconv.FormatUint(p.Number, 36) }

func parseID(id string) (p place, ok bool) {
	at := strings.LastIndexByte(id, '-')
	if at < 0 {
		return p, false
	}
	number, err := strconv.ParseUint(id[at+1:], 36, 64)
	p.node, p.Number = id[:at], number
	return p, err == nil
}

func parsePlace(s string) (p place, ok bool) {
	rank, id, _ := strings.Cut(s, ":")
	if p, ok = parseID(id); !ok {
		return p, false
	}
	var err error
	p.Rank, err = strconv.ParseInt(rank, 10, 64)
	return p, err == nil
}

// compare returns a negative number if p comes before q.
func (p place) compare(q place) int {
	return cmp.Or(cmp.Compare(q.Rank, p.Rank), cmp.Compare(p.node, q.node), cmp.Compare(p.Number, q.Number))
}

// on returns the position after which the given node continues a listing that has reached p.
func (p place) on(node string) gateway.Place {
	switch cmp.Compare(node, p.node) {
	case 0:
		return p.Place
	case -1: // the node's connections of this rank are already listed
		return gateway.Place{Rank: p.Rank, Number: 1<<64 - 1}
	}
	return gateway.Place{Rank: p.Rank, Number: 1}
}

// Find implements web.Connections.
func (c *connections) Find(ctx context.Context, q web.ConnectionQuery) (page web.ConnectionPage, err error) {
	found, missing, err := c.list.Ask(ctx, q.Node, q)
	if err != nil {
		return page, err
	}
	slices.SortFunc(found, func(a, b listed) int { return a.place().compare(b.place()) })
	page = pageOf(found, q.Limit)
	page.Missing = missing
	return page, nil
}

// Close implements web.Connections. It asks the node that has the connection.
func (c *connections) Close(ctx context.Context, id string) (keys []string, err error) {
	at, ok := parseID(id)
	if !ok {
		return nil, nil
	}
	closed, missing, err := c.close.Ask(ctx, at.node, at.Number)
	if err == nil && len(missing) > 0 {
		err = fmt.Errorf("%w: node %s does not answer", message.ErrUnavailable, at.node)
	}
	if len(closed) > 0 {
		keys = closed[0]
	}
	return keys, err
}

// closeOwn closes a connection of this node.
func (c *connections) closeOwn(ctx context.Context, number uint64) ([][]string, error) {
	keys, err := c.gateway.Disconnect(ctx, number)
	return [][]string{keys}, err
}

// listed is a connection and its place in the list.
type listed struct {
	gateway.Place
	web.Connection
}

func (l *listed) place() place { return place{l.Place, l.Node} }

// own returns the matching connections of this node. It returns up to q.Limit+1, so that the caller
// can tell whether there are more.
func (c *connections) own(ctx context.Context, q web.ConnectionQuery) (all []listed, err error) {
	s := gateway.Search{Key: q.Key, Network: q.Network, Port: q.Port, Speaks: q.Speaks, Slow: q.Slow, Newest: q.Newest, Limit: q.Limit + 1}
	if q.After != "" {
		after, ok := parsePlace(q.After)
		if !ok {
			return nil, web.ErrAfter
		}
		s.After = after.on(c.self)
	}
	found, err := c.gateway.Find(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", message.ErrUnavailable, err)
	}
	for i := range found {
		all = append(all, c.describe(&found[i]))
	}
	return all, nil
}

func (c *connections) describe(f *gateway.Connection) listed {
	at := place{f.Place, c.self}
	row := web.Connection{
		ID: at.id(), Node: c.self, Address: f.Address, Speaks: f.Speaks, TLS: f.TLS, Connected: f.Connected.UTC().Truncate(1e9),
		Keys: append([]string{}, f.Keys...), Subscriptions: f.Subscriptions, QueuedBytes: f.Bytes, QueuedMessages: f.Messages,
	}
	if f.Sent != 0 {
		row.SentUpTo = message.FormatID(f.Sent)
	}
	return listed{f.Place, row}
}

// pageOf returns a page with the first limit connections of the sorted slice all.
func pageOf(all []listed, limit int) (page web.ConnectionPage) {
	if len(all) > limit {
		all = all[:limit]
		page.Next = all[limit-1].place().String()
	}
	for i := range all {
		page.Connections = append(page.Connections, all[i].Connection)
	}
	return page
}
