package zookeeper

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyEmptyZnodesOfNodesAreDueForRemoval(t *testing.T) {
	t.Parallel()
	const reread = time.Minute
	for _, row := range []struct {
		name string
		dir  dir
		want time.Duration // 0 means never
	}{
		{"a dead node", dir{path: "/nodes/n2", watched: true, hadChildren: true}, deadNodeDelay},
		{"an unused node", dir{path: "/nodes/n2", watched: true}, unusedRereads * reread},
		{"this node before it joins", dir{path: "/nodes/n1", watched: true, hadChildren: true}, deadNodeDelay},
		{"a running node", dir{path: "/nodes/n2", watched: true, children: []string{"1"}}, 0},
		{"a node that may have changed", dir{path: "/nodes/n2"}, 0},
		{"another znode", dir{path: "/messages", watched: true}, 0},
	} {
		r := &Registry{cfg: Config{Reread: reread}, root: "/nodes", node: &registration{dir: "/nodes/n1"}}
		s := &session{r: r, dirs: map[string]*dir{row.dir.path: &row.dir}}
		if got := s.removeDeadNodes(time.Now()); got != row.want {
			t.Errorf("%s: removeDeadNodes() = %v, want %v", row.name, got, row.want)
		}
	}
}

func TestEmptyZnodeOfThisNodeStaysWhileItJoins(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newOfflineSession(t)
		s.dir(s.r.node.dir).watched = true
		go s.r.Join(t.Context())
		synctest.Wait()
		if got := s.removeDeadNodes(time.Now()); got != 0 {
			t.Errorf("the znode is due for removal in %v, want never", got)
		}
	})
}

func TestShorterDelay(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ a, b, want time.Duration }{{0, 0, 0}, {0, 2, 2}, {2, 0, 2}, {1, 2, 1}, {2, 1, 1}} {
		if got := shorterDelay(row.a, row.b); got != row.want {
			t.Errorf("shorterDelay(%v, %v) = %v, want %v", row.a, row.b, got, row.want)
		}
	}
}
