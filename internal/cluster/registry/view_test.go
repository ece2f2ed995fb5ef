package registry_test

import (
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// viewed is a View with a session timeout of 10 s. The field "told" holds the last report as a list
// of node names, in which ! marks this process.
type viewed struct {
	registry.View
	t     *testing.T
	start time.Time
	told  string
}

func newViewed(t *testing.T) *viewed {
	v := &viewed{t: t, start: time.Unix(1_000_000, 0), told: "nothing"}
	v.Hold = 10 * time.Second
	v.See = func(nodes []cluster.Node) {
		if v.told = name(nodes); v.told == "" {
			v.told = "nobody"
		}
	}
	return v
}

func name(nodes []cluster.Node) string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.Name+map[bool]string{true: "!"}[n.Self])
	}
	return strings.Join(all, " ")
}

func (v *viewed) at(second float64) time.Time {
	return v.start.Add(time.Duration(second * float64(time.Second)))
}

// show calls Show with the named nodes at the given second. It checks that the report equals the
// argument "want", in which "nothing" stands for no report. It also checks that Show returns the
// delay given by the last argument, in seconds.
func (v *viewed) show(second float64, names, want string, again float64) {
	v.t.Helper()
	v.told = "nothing"
	var nodes []cluster.Node
	for n := range strings.FieldsSeq(names) {
		bare, self := strings.CutSuffix(n, "!")
		nodes = append(nodes, cluster.Node{Name: bare, Self: self})
	}
	wait := v.Show(v.at(second), nodes)
	if v.told != want || wait != time.Duration(again*float64(time.Second)) {
		v.t.Errorf("Show(%q) after %v s told %q, again after %v; want %q, again after %v s", names, second, v.told, wait, want, again)
	}
}

func TestOnlyChangesAreTold(t *testing.T) {
	t.Parallel()
	v := newViewed(t)
	v.show(0, "", "nobody", 0)
	v.show(1, "", "nothing", 0)
	v.show(2, "b a!", "a! b", 0)
	v.show(3, "a! b", "nothing", 0)
	v.show(4, "a b", "a b", 0)
	v.show(5, "", "nobody", 0)
}

func TestWhoWasThereBeforeARegistryWentAwayHasASessionTimeoutToCome(t *testing.T) {
	t.Parallel()
	v := newViewed(t)
	v.Away(v.at(0))
	v.Back(v.at(100)) // nothing was reported yet, so no node is kept
	v.show(100, "a! b c", "a! b c", 0)
	v.show(101, "b c", "b c", 0)
	v.show(102, "a! b c", "a! b c", 0)

	v.Away(v.at(110))
	v.Away(v.at(119)) // the outage continues
	v.Back(v.at(120))
	v.show(120, "", "nothing", 10)
	v.show(121, "d", "a! b c d", 9)
	v.show(122, "b d", "nothing", 8)
	v.show(123, "a b c d", "a b c d", 0)   // another process has registered first as node "a"
	v.show(124, "a! b d", "a! b c d", 6)   // that process has left
	v.show(130, "a! b d", "a! b d", 0)     // node "c" has not registered again in time
	v.show(131, "a! b c d", "a! b c d", 0) // node "c" registers later

	v.Away(v.at(200))
	v.Back(v.at(201)) // too short for a session to expire
	v.show(201, "a!", "a!", 0)

	v.Away(v.at(300))
	v.Back(v.at(301))   // this outage is also too short for a session to expire
	v.Forgot(v.at(301)) // the registry has lost its data, so known nodes are kept anyway
	v.show(301, "b", "a! b", 10)
	v.show(312, "b", "b", 0)
}
