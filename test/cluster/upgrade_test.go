package cluster

import (
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// Three nodes are upgraded one after another and then rolled back to the released version, while
// clients are connected and backends push.
func TestRollingUpgradeAndBack(t *testing.T) {
	t.Parallel()
	old := server.Released(t)
	all := registries()
	all["store in Redis"], all["store in PostgreSQL"] = storeRegistry, storeRegistry
	for name, registry := range all {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			if name == "store in Redis" {
				testenv.Repetition(t) // TestFeaturesOfTheReleaseSurviveRollingUpgrades does the same.
			}
			t.Parallel()
			const clients, keys = 30, 3
			cfg := testkit.ClusterConfig{Registry: registry, Idle: true}
			if name == "store in PostgreSQL" {
				cfg.Postgres = server.SharedPostgres(t)
			}
			c := testkit.NewCluster(t, cfg)
			for _, m := range c.Members {
				m.Binary = old
			}
			c.StartAll()
			r := &rollingLoad{t: t, c: c, pushed: make([][]int, keys)}
			r.connect(clients)
			r.beginPushing()
			began := time.Now()
			for _, binary := range []string{"", old} {
				for _, m := range c.Members {
					if err := m.Stop(); err != nil {
						t.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
					}
					m.Binary = binary
					m.Start()
					c.AwaitRing(c.Members...)
				}
			}
			t.Logf("six restarts in %.1f s", time.Since(began).Seconds())
			r.end()
			r.checkMessages()
		})
	}
}
