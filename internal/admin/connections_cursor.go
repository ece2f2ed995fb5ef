package admin

import (
	"cmp"
	"strconv"
	"strings"

	"gopush/internal/gateway"
)

// connectionCursor is the position of a connection in a cluster-wide listing. Connections are
// ordered by descending Rank (the value by which the listing is sorted), then by node name, then by
// the connection's Number on its node.
type connectionCursor struct {
	gateway.Place
	node string
}

// String formats p as a pagination cursor: RANK:NODE-NUMBER.
func (p connectionCursor) String() string { return strconv.FormatInt(p.Rank, 10) + ":" + p.id() }

// id returns the connection's ID: NODE-NUMBER.
func (p connectionCursor) id() string { return p.node + "-" + strconv.FormatUint(p.Number, 36) }

func parseConnectionID(id string) (p connectionCursor, ok bool) {
	at := strings.LastIndexByte(id, '-')
	if at <= 0 { // Without the name of a node, a question would go to all nodes.
		return p, false
	}
	number, err := strconv.ParseUint(id[at+1:], 36, 64)
	p.node, p.Number = id[:at], number
	return p, err == nil
}

func parseCursor(s string) (p connectionCursor, ok bool) {
	rank, id, _ := strings.Cut(s, ":")
	p, ok = parseConnectionID(id)
	if !ok {
		return p, false
	}
	var err error
	p.Rank, err = strconv.ParseInt(rank, 10, 64)
	return p, err == nil
}

// compare returns a negative number if p comes before q.
func (p connectionCursor) compare(q connectionCursor) int {
	return cmp.Or(cmp.Compare(q.Rank, p.Rank), cmp.Compare(p.node, q.node), cmp.Compare(p.Number, q.Number))
}

// startOn converts the cluster-wide cursor p to a position on the given node. That node continues
// the listing with the connections after this position.
func (p connectionCursor) startOn(node string) gateway.Place {
	switch cmp.Compare(node, p.node) {
	case 0:
		return p.Place
	// Connections with equal Rank are listed by node name. The given node sorts before p.node, so
	// all its connections with the rank p.Rank have been listed already.
	case -1:
		return gateway.Place{Rank: p.Rank, Number: 1<<64 - 1}
	}
	return gateway.Place{Rank: p.Rank, Number: 1}
}
