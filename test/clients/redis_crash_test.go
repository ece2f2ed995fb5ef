package clients

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestCrashOfRedisCausesGapNotices(t *testing.T) {
	t.Parallel()
	for name, isWatched := range map[string]bool{"under a running node": true, "while no node runs": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := server.StartRedis(t)
			flags := testkit.PatientFlags("--store", "redis", "--redis.address", store.Addr)
			n, admin := testkit.StartNode(t, flags...), redis.NewClient(&redis.Options{Addr: store.Addr})
			defer admin.Close()
			seen := map[string]int64{"busy": n.PushLabeled("busy", 1, "seen")[0], "quiet": n.PushLabeled("quiet", 1, "seen")[0]}
			if err := admin.Save(t.Context()).Err(); err != nil {
				t.Fatal(err)
			}
			seen["new"] = n.PushLabeled("new", 1, "seen")[0]
			lost := map[string]int64{}
			for key := range seen {
				lost[key] = n.PushLabeled(key, 1, "lost")[0]
			}
			if !isWatched {
				n.Kill()
			}
			store.Kill()
			store.MustRestart()
			cause, outcomes := "Redis lacks writes", "gone"
			if !isWatched {
				n, cause = testkit.StartNode(t, flags...), "no running node could confirm"
				// The new node's connection records may begin too long after the push for a
				// verdict.
				outcomes = "gone, unknown"
			}
			testkit.Eventually(t, "the node takes pushes", func() bool {
				_, err := n.TryPushID("busy", `"later"`, "3600")
				return err == nil && n.MetricValue("gopush_store_healthy") == 1
			})

			resume := func(key string, offset int64) testkit.WireReply {
				return testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":%q,"recover":true,"offset":%d,"flag":2}`, key, offset)
			}
			for key := range seen {
				if r := resume(key, seen[key]); r.Error.Code != 112 {
					t.Errorf("resuming %q from before the loss: %+v, want the error 112", key, r)
				}
				n.ExpectWhy(key, strconv.FormatInt(lost[key], 10), outcomes, cause)
				later := n.PushLabeled(key, 2, "later")
				if r := resume(key, later[0]); later[0] <= lost[key] || !r.Subscribe.Recovered {
					t.Errorf("resuming %q from %d, after the lost %d: %+v, want it recovered", key, later[0], lost[key], r)
				}
			}
			testkit.Eventually(t, "the status names the loss", func() bool {
				for _, p := range n.Status().Problems {
					if p.Code == "store_lost_data" && strings.Contains(p.Text, cause) {
						return true
					}
				}
				return false
			})
		})
	}
}
