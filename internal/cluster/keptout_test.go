package cluster_test

import (
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/link"
	"gopush/internal/store/memory"
)

// The only node that owns keys is restarted while a node with a different store is waiting to join.
// The restarted node gets its keys back, whichever has the lower name. The waiting node takes over
// only when the first one stays down.
func TestNodeThatWasKeptOutLetsTheOthersComeBack(t *testing.T) {
	t.Parallel()
	for _, wrong := range []string{"n0", "n9"} {
		t.Run(wrong, func(t *testing.T) {
			t.Parallel()
			b, log := new(board), new(said)
			store := slow{memory.New(memory.Config{})}
			config := func(change func(*link.Hello)) func(*cluster.Config) {
				return func(cfg *cluster.Config) {
					saying(log, change)(cfg)
					cfg.Links.Beat = 2 * heartbeat // each restart must end within ten beats
				}
			}
			first := b.start(t, store, "n1", config(nil))
			n := b.joinLater(t, wrong, config(func(h *link.Hello) { h.Store = "S2" }))
			await(t, "it is kept out", func() bool { return n.Outside() != nil })
			for range 2 {
				first.registry.gone()
				first.kill()
				first = b.startAt(t, listen(t), store, "n1", config(nil))
				if n.Joined() {
					t.Fatal("the node that was kept out has taken over")
				}
				await(t, "it is kept out again", func() bool { why, joined := refusalBy(n, "n1"); return why != nil && joined })
			}
			if r := first.push(t, "k", "x", time.Minute); r.Err != nil {
				t.Errorf("push: %v", r.Err)
			}
			first.registry.gone()
			first.kill()
			await(t, "the other one takes over", n.Joined)
		})
	}
}

// refusalBy returns why the named node refuses n, and whether that node owns keys.
func refusalBy(n *node, name string) (why error, joined bool) {
	l := n.links.To(name)
	if l == nil {
		return nil, false
	}
	return l.Refused()
}
