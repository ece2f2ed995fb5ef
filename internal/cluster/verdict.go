package cluster

import (
	"errors"
	"fmt"
	"slices"

	"gopush/internal/cluster/link"
)

// ErrNotReached means that a node is not admitted because the other nodes cannot reach it or it
// cannot reach them, although they do not refuse it.
var ErrNotReached = errors.New("nodes do not reach each other")

// stance is the state of the relation between another node and this one.
type stance uint8

const (
	silent      stance = iota // no answer yet: the other node is dead, hangs, or is cut off
	absent                    // nothing listens at its address, or expired certificates prevent a link
	accepts                   // linked, and the other node can reach this one
	unreached                 // linked, but the other node cannot reach this one
	unreachable               // the other node has a link to this one, but not the reverse
	refuses                   // secrets or settings differ
)

// opinion is another node's answer to whether it accepts this node.
type opinion struct {
	name   string
	joined bool // the node owns keys
	stance stance
	old    bool  // the node runs the previous version, which compares secrets but not settings
	why    error // the reason, unless the stance is accepts
}

// linked reports whether the two nodes accept each other as members of the same cluster.
func (o opinion) linked() bool { return o.stance == accepts || o.stance == unreached }

// verdict returns nil if the node self may own keys, and otherwise the reason why not. joined means
// that self already owns keys. The rules are:
//
//   - If any node owns keys, the opinions of nodes without keys are ignored.
//   - A node without keys is kept out if any node that owns keys refuses it.
//   - Otherwise the larger side wins: self and the nodes that accept it, against the nodes that
//     refuse it. In a tie, the side with the lowest name wins.
//   - A node without keys is also kept out if more nodes fail to reach it than reach it, or if the
//     nodes that it cannot reach outnumber itself and its linked nodes.
func verdict(self string, joined bool, others []opinion) error {
	others = withASay(joined, others)
	if why := refusal(self, joined, others); why != nil || joined {
		return why // a network partition never takes keys away from a node
	}
	return reach(others)
}

// withASay returns the nodes whose opinion counts.
func withASay(joined bool, others []opinion) (all []opinion) {
	for _, o := range others {
		joined = joined || o.joined && o.stance != silent && o.stance != absent
	}
	for _, o := range others {
		if o.joined || !joined {
			all = append(all, o)
		}
	}
	return all
}

// refusal returns the reason for refusing self if the nodes that refuse it win, and otherwise nil.
func refusal(self string, joined bool, others []opinion) error {
	var why error
	against, lowestAgainst := 0, ""
	for _, o := range others {
		if o.stance != refuses {
			continue
		}
		if o.joined && !joined {
			return o.why
		}
		if why == nil {
			why = o.why
		}
		if against++; lowestAgainst == "" || o.name < lowestAgainst {
			lowestAgainst = o.name
		}
	}
	with, lowest := 1, self
	for _, o := range others {
		if o.linked() && (!o.old || !errors.Is(why, link.ErrDiffers)) {
			with++
			lowest = min(lowest, o.name)
		}
	}
	if with > against || with == against && lowest < lowestAgainst {
		return nil
	}
	return why
}

// givesUpLast reports whether the node self, which owns keys and is refused because of why, should
// wait for the refusing nodes to give up their keys first. This keeps one node serving when all
// nodes refuse each other, for example because each was given a different secret. A node with a
// different store does not wait, because the other nodes would not find what it stores meanwhile.
func givesUpLast(self string, why error, others []opinion) bool {
	isLower := func(o opinion) bool { return o.joined && o.stance == refuses && o.name < self }
	return !errors.Is(why, link.ErrDiffers) && !slices.ContainsFunc(others, isLower)
}

// reach returns an error if too many nodes cannot reach this node, or it cannot reach too many of
// them.
func reach(others []opinion) error {
	count := map[stance]int{}
	why := map[stance]error{}
	for _, o := range others {
		// the previous version does not report whether it can reach this node
		if !o.old || o.stance != accepts {
			count[o.stance]++
			why[o.stance] = o.why
		}
	}
	switch {
	case count[unreached] > count[accepts]:
		return fmt.Errorf("%w: not from there to this one: %w", ErrNotReached, why[unreached])
	case count[unreachable] > 1+count[accepts]+count[unreached]:
		return fmt.Errorf("%w: not from this one to the others: %w", ErrNotReached, why[unreachable])
	}
	return nil
}
