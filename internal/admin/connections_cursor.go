package admin

import (
	"cmp"
	"strconv"
	"strings"

	"gopush/internal/gateway"
)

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
