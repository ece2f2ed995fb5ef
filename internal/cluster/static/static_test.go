package static_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
	"gopush/internal/cluster/static"
	"gopush/internal/testkit/testenv"
)

var _ cluster.Registry = (*static.Registry)(nil)

// open runs the static registry of the given node until the test ends. It returns the registry and
// a channel of its reports.
func open(t *testing.T, setting string, self cluster.Node) (*static.Registry, <-chan []cluster.Node) {
	t.Helper()
	parsed, err := registry.Parse(setting)
	if err != nil {
		t.Fatal(err)
	}
	r, err := static.New(self, parsed.Nodes)
	if err != nil {
		t.Fatal(err)
	}
	reports := make(chan []cluster.Node)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		r.Run(ctx, func(nodes []cluster.Node) {
			select {
			case reports <- nodes:
			case <-ctx.Done():
			}
		})
	}()
	t.Cleanup(func() { cancel(); <-ended })
	return r, reports
}

// names returns the names of the nodes, in which ! marks this process.
func names(nodes []cluster.Node) (all []string) {
	for _, n := range nodes {
		name := n.Name
		if n.Self {
			name += "!"
		}
		all = append(all, name)
	}
	return all
}

func TestReportsNodesMarkedAlive(t *testing.T) {
	t.Parallel()
	r, reports := open(t, "static:c=h:3,a=h:1,b=h:2", cluster.Node{Name: "b", Weight: 1})
	ctx := context.Background()
	for _, step := range []struct {
		what string
		do   func()
		want string
	}{
		{"start", func() {}, ""},
		{"MarkAlive of all", func() { r.MarkAlive(cluster.Node{Name: "a"}); r.MarkAlive(cluster.Node{Name: "c"}) }, "a c"},
		{"Join", func() { _ = r.Join(ctx) }, "a b! c"},
		{"MarkDead(c)", func() { r.MarkDead("c") }, "a b!"},
		{"MarkDead of itself and of unlisted nodes, MarkDead(a)", func() { r.MarkDead("b"); r.MarkDead("x"); r.MarkDead("a") }, "b!"},
		{"MarkAlive(c)", func() { r.MarkAlive(cluster.Node{Name: "c"}) }, "b! c"},
		{"MarkAlive of unlisted nodes, MarkAlive(a)", func() { r.MarkAlive(cluster.Node{Name: "x"}); r.MarkAlive(cluster.Node{Name: "a"}) }, "a b! c"},
		{"Leave", func() { _ = r.Leave(ctx) }, "a c"},
		{"MarkAlive of itself, MarkDead(a)", func() { r.MarkAlive(cluster.Node{Name: "b"}); r.MarkDead("a") }, "c"},
		{"Join again", func() { _ = r.Join(ctx) }, "b! c"},
	} {
		step.do()
		got := names(<-reports)
		// If a step makes two changes, the first may be reported separately.
		for ; !slices.Equal(got, strings.Fields(step.want)); got = names(<-reports) {
			t.Logf("%s: reported %q first", step.what, got)
		}
	}
	if err := r.Healthy(); err != nil {
		t.Errorf("Healthy() = %v, want nil: nothing has to be reached", err)
	}
}

func TestNodeCombinesAnnouncedAndListedFields(t *testing.T) {
	t.Parallel()
	r, reports := open(t, "static:a=h:1*3,b=h:2*2", cluster.Node{Name: "b", Weight: 2, TCP: []string{"h:6"}, WS: []string{"h:7"}})
	<-reports
	_ = r.Join(context.Background())
	<-reports
	r.MarkAlive(cluster.Node{Name: "a", Weight: 9, Admin: []string{"evil:1"}, TCP: []string{"h:4"}, WS: []string{"h:5"}, Self: true})
	want := []cluster.Node{
		{Name: "a", Weight: 9, Admin: []string{"h:1"}, TCP: []string{"h:4"}, WS: []string{"h:5"}},
		{Name: "b", Weight: 2, Admin: []string{"h:2"}, TCP: []string{"h:6"}, WS: []string{"h:7"}, Self: true},
	}
	if diff := cmp.Diff(want, <-reports); diff != "" {
		t.Errorf("after Join and MarkAlive(a), reported (-want +got):\n%s", diff)
	}
	r.MarkAlive(cluster.Node{Name: "a"})
	if got := (<-reports)[0].Weight; got != 3 {
		t.Errorf("a node that announces no weight has %d, want 3, as in the list", got)
	}
}

func TestExcessiveWeightIsReplacedByListedOne(t *testing.T) {
	t.Parallel()
	r, reports := open(t, "static:a=h:1*3,b=h:2", cluster.Node{Name: "b"})
	<-reports
	r.MarkAlive(cluster.Node{Name: "a", Weight: registry.MaxWeight + 1})
	if got := (<-reports)[0].Weight; got != 3 {
		t.Errorf("the node has the weight %d, want 3, as in the list", got)
	}
}

func TestNameConflictReportsTheOtherProcess(t *testing.T) {
	t.Parallel()
	r, reports := open(t, "static:a=h:1", cluster.Node{Name: "a"})
	<-reports
	_ = r.SetNameConflict(errors.New("conflict"))
	_ = r.Join(t.Context())
	if got, want := names(<-reports), []string{"a"}; !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}

func TestUnchangedNodesAreNotReportedAgain(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	r, reports := open(t, "static:a=h:1,b=h:2,c=h:3", cluster.Node{Name: "a"})
	last := <-reports
	for range 200 {
		name := []string{"b", "c"}[random.IntN(2)]
		if random.IntN(2) == 0 {
			r.MarkDead(name)
		} else {
			r.MarkAlive(cluster.Node{Name: name, TCP: []string{fmt.Sprint("h:", random.IntN(2))}})
		}
		select {
		case nodes := <-reports:
			if cmp.Equal(nodes, last) {
				t.Fatalf("reported %v twice in a row", nodes)
			}
			last = nodes
		default:
		}
	}
}

func TestNewChecksNodeAgainstList(t *testing.T) {
	t.Parallel()
	list := []cluster.Node{{Name: "a", Weight: 2, Admin: []string{"h:1"}}, {Name: "b", Weight: 1, Admin: []string{"h:2"}}}
	for _, row := range []struct {
		name string
		self cluster.Node
		want string
	}{
		{"not listed", cluster.Node{Name: "c", Weight: 1}, `this node, "c", is not in the list of cluster.registry, which has a, b`},
		{"another weight", cluster.Node{Name: "b", Weight: 5}, "write b=h:2*5 there, on all nodes"},
		{"the weight of the list", cluster.Node{Name: "a", Weight: 2}, "<nil>"},
		{"no weight of its own", cluster.Node{Name: "a", Weight: 1}, "<nil>"},
	} {
		_, err := static.New(row.self, list)
		if got := fmt.Sprint(err); !strings.Contains(got, row.want) {
			t.Errorf("%s: New = %s, want %s", row.name, got, row.want)
		}
	}
}

func TestListedNodesAreSorted(t *testing.T) {
	t.Parallel()
	list := []cluster.Node{{Name: "d", Weight: 1}, {Name: "b", Weight: 1}, {Name: "a", Weight: 1}, {Name: "c", Weight: 1}, {Name: "e", Weight: 1}}
	r, err := static.New(cluster.Node{Name: "b"}, list)
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		var got []string
		for _, n := range r.ListedNodes() {
			got = append(got, n.Name)
		}
		if want := []string{"a", "c", "d", "e"}; !cmp.Equal(got, want) {
			t.Fatalf("ListedNodes = %q, want %q", got, want)
		}
	}
}
