package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// Three nodes of the latest release are upgraded while backends push, replace, schedule and notify
// without a pause. The nodes have only the rights in the store that the release has asked for.
func TestUpgradeUnderTheLoadOfAnApp(t *testing.T) {
	released := server.Released(t)
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		c := startAppCluster(t, cfg, released)
		load := startAppLoad(c)
		c.applySchema(testkit.BinaryPath())
		c.install(testkit.BinaryPath(), load)
		load.endAndCheck()
		expectNoGaps(t, load)
	})
}

// The release works with the current schema, and loses nothing.
func TestReturnUnderTheLoadOfAnApp(t *testing.T) {
	testenv.Repetition(t)
	released := server.Released(t)
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		c := startAppCluster(t, cfg, testkit.BinaryPath())
		load := startAppLoad(c)
		c.install(released, load)
		c.install(testkit.BinaryPath(), load)
		load.endAndCheck()
		expectNoGaps(t, load)
	})
}

func expectNoGaps(t *testing.T, load *appLoad) {
	t.Helper()
	for _, reader := range load.readers {
		if reader.gaps > 0 {
			t.Errorf("a client of replaced messages has got %d gap notices, want none", reader.gaps)
		}
	}
}

// appCluster is a cluster that can notify phones, and whose user in the store has limited rights.
type appCluster struct {
	*upgradedCluster
	role string // the role of the nodes in PostgreSQL
}

func startAppCluster(t *testing.T, cfg testkit.ClusterConfig, binary string) *appCluster {
	phones := testkit.StartPhoneServices(t)
	cfg.Registry, cfg.Idle, cfg.Flags = storeRegistry, true, phones.Flags()
	c := &appCluster{upgradedCluster: &upgradedCluster{Cluster: testkit.NewCluster(t, cfg), phones: phones}}
	if c.Postgres == nil {
		c.useReleasedRedisUser()
	} else {
		c.Postgres = c.Postgres.NewDatabase()
		c.role = c.Postgres.NewRole("secret")
		c.Flags = append(c.Flags, "--postgres.url", c.Postgres.URLFor(c.role, "secret"))
	}
	c.applySchema(binary)
	for _, m := range c.Members {
		m.Binary = binary
	}
	c.StartAll()
	return c
}

// useReleasedRedisUser gives the nodes the user of the released redis-user.conf. The test fails if
// Redis refuses any of their commands.
func (c *appCluster) useReleasedRedisUser() {
	t := c.T
	_, rules, _ := strings.Cut(server.ReleasedFile(t, "packaging/redis-user.conf"), "\nuser gopush ")
	admin := redis.NewClient(&redis.Options{Addr: c.Store.Addr, ReadTimeout: testkit.WaitTimeout})
	t.Cleanup(func() {
		defer admin.Close()
		refusals, err := admin.Do(context.Background(), "ACL", "LOG").Slice()
		// The client library tries this command, and works without it.
		refusals = slices.DeleteFunc(refusals, func(entry any) bool { return strings.Contains(fmt.Sprint(entry), "client|setinfo") })
		if err != nil || len(refusals) > 0 {
			t.Errorf("ACL LOG = %v, %v, want no refused commands", refusals, err)
		}
	})
	if err := admin.ACLSetUser(t.Context(), "gopush", strings.Fields(rules)...).Err(); err != nil {
		t.Fatal(err)
	}
	c.Flags = append(c.Flags, "--redis.username", "gopush", "--redis.password", "CHANGE-THIS-PASSWORD")
}

// applySchema applies the output of "gopush postgres sql" if the store is PostgreSQL.
func (c *appCluster) applySchema(binary string) {
	if c.Postgres != nil {
		c.Postgres.Exec(testkit.RunToEnd(c.T, exec.Command(binary, "postgres", "sql", "--node-role", c.role)))
	}
}

// install restarts one node after another with the given binary. Each mix of versions must do all
// kinds of work before the next node stops.
func (c *appCluster) install(binary string, load *appLoad) {
	for _, m := range c.Members {
		if err := m.Stop(); err != nil {
			c.T.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
		}
		m.Binary = binary
		m.Start()
		c.AwaitRing(c.Members...)
		load.awaitProgress()
	}
}
