package cluster

import (
	"errors"
	"fmt"
	"slices"

	"gopush/internal/cluster/link"
)

// ErrNotReached means that a node is not admitted to the cluster because connections between it and
// the other nodes fail in at least one direction. The other nodes do not refuse the node.
var ErrNotReached = errors.New("nodes do not reach each other")

// stance describes whether another node accepts this node, and whether the two can reach each
// other.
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

// verdict returns nil if this node may own keys, and otherwise the reason why not. The argument
// "self" is this node's name, and "joined" is true if it already owns keys. The rules are:
//
//   - If any node owns keys, the opinions of nodes without keys are ignored.
//   - A node without keys is kept out if any node that owns keys refuses it.
//   - Otherwise the larger side wins. One side is this node and the nodes that accept it; the other
//     side is the nodes that refuse it. In a tie, the side with the name that sorts first wins.
//   - A node without keys is also kept out if more nodes fail to reach it than reach it, or if the
//     nodes that it cannot reach outnumber itself and its linked nodes.
func verdict(self string, joined bool, others []opinion) error {
	others = withASay(joined, others)
	if why := refusal(self, joined, others); why != nil || joined {
		return why // a network partition never takes keys away from a node
	}
	return reach(others)
}

// withASay returns the opinions that count for admission. If this node or any responding node owns
// keys, only the opinions of nodes that own keys count. Otherwise all opinions count.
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

// refusal weighs the nodes that refuse this node against those that accept it, by the rules of
// verdict. It returns the reason for the refusal if the refusing side wins, and otherwise nil.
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

// givesUpLast reports whether this node, which owns keys but is refused, should wait for the
// refusing nodes to give up their keys first. Waiting keeps one node serving when all nodes refuse
// each other, for example because each was given a different secret. The node whose name sorts
// first is the one that waits. A node that is refused for different settings, such as another
// store, never waits, because the other nodes would not find the messages that it stores meanwhile.
func givesUpLast(self string, why error, others []opinion) bool {
	isLower := func(o opinion) bool { return o.joined && o.stance == refuses && o.name < self }
	return !errors.Is(why, link.ErrDiffers) && !slices.ContainsFunc(others, isLower)
}

// reach returns an error that wraps ErrNotReached if too many other nodes cannot reach this node,
// or if this node cannot reach too many of them. See verdict for the thresholds.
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
