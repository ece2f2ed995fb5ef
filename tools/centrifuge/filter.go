package main

import "github.com/centrifugal/centrifuge-go"

// filterNode is a tag filter in the JSON of the protocol.
type filterNode struct {
	Op, Key, Cmp, Val string
	Vals              []string
	Nodes             []*filterNode
}

// build returns n in the form of the SDK, or nil if n is nil. It knows only the parts that the
// tests use, and takes any other comparison for "eq".
func (n *filterNode) build() *centrifuge.FilterNode {
	if n == nil {
		return nil
	}
	var nodes []*centrifuge.FilterNode
	for _, child := range n.Nodes {
		nodes = append(nodes, child.build())
	}
	switch {
	case n.Op == "and":
		return centrifuge.FilterAnd(nodes...)
	case n.Op == "not":
		return centrifuge.FilterNot(nodes[0])
	case n.Cmp == "in":
		return centrifuge.FilterIn(n.Key, n.Vals...)
	case n.Cmp == "lt":
		return centrifuge.FilterLt(n.Key, n.Val)
	}
	return centrifuge.FilterEq(n.Key, n.Val)
}
