package cluster

import (
	"errors"
	"fmt"
	"testing"

	"gopush/internal/cluster/link"
)

func TestVerdict(t *testing.T) {
	t.Parallel()
	why := errors.New("secrets differ")
	otherStore := fmt.Errorf("%w: redis.address", link.ErrDiffers)
	is := func(name string, s stance) opinion { return opinion{name: name, stance: s, why: why} }
	joined := func(o opinion) opinion { o.joined = true; return o }
	old := func(o opinion) opinion { o.old = true; return o }
	differs := func(o opinion) opinion { o.why = otherStore; return o }
	for _, row := range []struct {
		what   string
		self   string
		joined bool
		others []opinion
		in     bool
	}{
		{"alone", "n2", false, nil, true},
		{"the others are dead", "n2", false, []opinion{is("n1", silent), is("n3", absent)}, true},
		{"the registry lists a dead node as one that owns keys", "n2", false, []opinion{joined(is("n1", absent)), is("n3", accepts)}, true},
		{"all is well", "n2", false, []opinion{is("n1", accepts), joined(is("n3", accepts))}, true},

		{"a running cluster refuses it", "n1", false, []opinion{joined(is("n2", refuses)), joined(is("n3", refuses))}, false},
		{"one node that owns keys refuses it, others take it", "n1", false, []opinion{joined(is("n2", refuses)), joined(is("n3", accepts)), is("n4", accepts)}, false},
		{"a wrong node that owns nothing refuses it, a running one takes it", "n2", false, []opinion{is("n1", refuses), joined(is("n3", accepts))}, true},
		{"two wrong nodes that own nothing, one running node", "n2", false, []opinion{is("n0", refuses), is("n1", refuses), joined(is("n3", accepts))}, true},

		{"all start: it is with the majority", "n2", false, []opinion{is("n1", refuses), is("n3", accepts)}, true},
		{"all start: it is the wrong one", "n1", false, []opinion{is("n2", refuses), is("n3", refuses)}, false},
		{"all start: two, it has the lower name", "n1", false, []opinion{is("n2", refuses)}, true},
		{"all start: two, it has the higher name", "n2", false, []opinion{is("n1", refuses)}, false},
		{"all start: two against two, the lowest name is here", "n4", false, []opinion{is("n1", accepts), is("n2", refuses), is("n3", refuses)}, true},
		{"all start: two against two, the lowest name is there", "n2", false, []opinion{is("n1", refuses), is("n3", accepts), is("n4", refuses)}, false},
		{"all start: nodes of the previous version know no stores", "n2", false, []opinion{differs(is("n1", refuses)), old(is("n3", accepts))}, false},
		{"all start: nodes of the previous version know secrets", "n2", false, []opinion{is("n1", refuses), old(is("n3", accepts))}, true},

		{"it owns keys, and one that does not refuses it", "n3", true, []opinion{is("n1", refuses), is("n2", refuses)}, true},
		{"it owns keys, and more that do refuse it", "n1", true, []opinion{joined(is("n2", refuses)), joined(is("n3", refuses))}, false},
		{"it owns keys, and the minority refuses it", "n2", true, []opinion{joined(is("n1", refuses)), joined(is("n3", accepts))}, true},
		{"it owns keys, and is cut off", "n2", true, []opinion{joined(is("n1", unreached)), joined(is("n3", silent)), joined(is("n4", unreachable))}, true},

		{"nobody reaches it", "n1", false, []opinion{joined(is("n2", unreached)), joined(is("n3", unreached))}, false},
		{"the only other one does not reach it", "n1", false, []opinion{is("n2", unreached)}, false},
		{"it does not reach the only other one, which reaches it", "n2", false, []opinion{is("n1", unreachable)}, true},
		{"one that reaches nobody does not keep it out", "n2", false, []opinion{joined(is("n1", unreached)), joined(is("n3", accepts))}, true},
		{"it reaches nobody", "n1", false, []opinion{is("n2", unreachable), is("n3", unreachable)}, false},
		{"nodes of the previous version cannot say that they reach it", "n1", false, []opinion{old(joined(is("n2", accepts))), joined(is("n3", unreached))}, false},
		{"nodes of the previous version alone", "n1", false, []opinion{old(joined(is("n2", accepts))), old(joined(is("n3", accepts)))}, true},
	} {
		if err := verdict(row.self, row.joined, row.others); (err == nil) != row.in {
			t.Errorf("%s: verdict(%s, joined %v, %v) = %v, want it in: %v", row.what, row.self, row.joined, row.others, err, row.in)
		}
	}
}

// Nodes start together, each with one of two secrets. For every assignment, all nodes with one
// secret join and all others do not.
func TestVerdictsAgree(t *testing.T) {
	t.Parallel()
	for sides := range 1 << 5 {
		in := map[bool]int{}
		out := map[bool]int{}
		for self := range 5 {
			side := sides>>self&1 == 1
			var others []opinion
			for other := range 5 {
				o := opinion{name: fmt.Sprint("n", other), stance: refuses, why: errors.New("secrets differ")}
				if sides>>other&1 == 1 == side {
					o.stance = accepts
				}
				if other != self {
					others = append(others, o)
				}
			}
			if verdict(fmt.Sprint("n", self), false, others) == nil {
				in[side]++
			} else {
				out[side]++
			}
		}
		if len(in) != 1 || in[true] > 0 && out[true] > 0 || in[false] > 0 && out[false] > 0 {
			t.Errorf("sides %05b: %v join, %v do not", sides, in, out)
		}
	}
}
