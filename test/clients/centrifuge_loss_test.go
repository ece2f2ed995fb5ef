package clients

import (
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

// After FLUSHALL, one node remembers the last message of a key, and the other does not. Each node
// must accept the positions that any node reports from then on, but no position from before.
func TestCentrifugeResumesAfterRedisWasEmptied(t *testing.T) {
	t.Parallel()
	cfg := testkit.ClusterConfig{Nodes: 2}
	c := testkit.NewCluster(t, cfg)
	owner, other, key := c.Members[0].Node, c.Members[1].Node, c.KeyOf(c.Members[0])
	testkit.ConnectWire(t, owner, "{}").Ask("subscribe", `{"channel":%q}`, key)
	ids := owner.PushLabeled(key, 2, "x")
	// IDs can be ahead of the clock, from which the nodes take the time of the loss.
	testkit.Eventually(t, "the clock has passed the IDs", func() bool { return message.IDAt(time.Now()) > ids[1] })

	admin := redis.NewClient(&redis.Options{Addr: c.Store.Addr})
	defer admin.Close()
	if err := admin.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	subscribe := func(n *testkit.Node, offset int64) testkit.WireReply {
		return testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"flag":2}`, key, offset)
	}
	var positions []int64
	for _, n := range []*testkit.Node{owner, other} {
		wire := testkit.ConnectWire(t, n, "{}")
		history := func() int64 { return wire.Ask("history", `{"channel":%q}`, key).History.Offset }
		testkit.Eventually(t, "history reports a position after the loss", func() bool { return history() > ids[1] })
		positions = append(positions, history(), wire.Ask("subscribe", `{"channel":%q}`, key).Subscribe.Offset)
	}
	for _, n := range []*testkit.Node{owner, other} {
		for _, position := range positions {
			if r := subscribe(n, position); !r.Subscribe.Recovered {
				t.Errorf("subscribing from %d, one of the reported positions %v: %+v, want it recovered", position, positions, r)
			}
		}
		if r := subscribe(n, ids[0]); r.Error.Code != 112 {
			t.Errorf("subscribing from before the loss: %+v, want the error 112", r)
		}
	}

	testkit.Eventually(t, "the status names the loss", func() bool {
		for _, p := range other.Status().Problems {
			if p.Code == "store_lost_data" && p.Level == "warning" && strings.Contains(p.Text, "FLUSHALL") {
				return true
			}
		}
		return false
	})
}

// The node notices a loss within half a second. Both keys are normally used sooner than that.
func TestGapIsReportedBeforeTheNodeHasNoticedTheLoss(t *testing.T) {
	t.Parallel()
	store := testkit.StartStore(t)
	n := testkit.StartNode(t, testkit.PatientFlags("--store", "redis", "--redis.address", store.Addr)...)
	ids := map[string][]int64{"written": n.PushLabeled("written", 2, "x"), "empty": n.PushLabeled("empty", 2, "x")}
	testkit.Eventually(t, "the clock has passed the IDs", func() bool { return message.IDAt(time.Now()) > max(ids["written"][1], ids["empty"][1]) })
	wire, admin := testkit.ConnectWire(t, n, "{}"), redis.NewClient(&redis.Options{Addr: store.Addr})
	defer admin.Close()
	if err := admin.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	n.PushLabeled("written", 1, "y")
	for _, key := range []string{"empty", "written"} {
		if r := wire.Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"flag":2}`, key, ids[key][0]); r.Error.Code != 112 {
			t.Errorf("resuming in the key %q from before the loss: %+v, want the error 112", key, r)
		}
	}
}
