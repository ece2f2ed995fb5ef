package cluster

import (
	"regexp"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

const tooOldText = "node n1 runs a version of gopush before 0.7.0, which cannot form a cluster with node n2: install each version up to 0.7.0"

// withOldNode runs test with a node of 0.6.0 and a current node, which are not started yet. The
// name of the old node sorts first, so that node would win a tie.
func withOldNode(t *testing.T, test func(t *testing.T, old, current *testkit.Member)) {
	t.Parallel()
	for name, registry := range map[string]func(*testkit.Cluster) string{"static": (*testkit.Cluster).StaticRegistry, "store": storeRegistry} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Idle: true, Registry: registry})
			c.Members[0].Binary = server.Release(t, "0.6.0")
			test(t, c.Members[0], c.Members[1])
		})
	}
}

func restartWithBinary(m *testkit.Member, binary string) {
	m.T.Helper()
	if err := m.Stop(); err != nil {
		m.T.Fatal(err)
	}
	m.Binary = binary
	m.Start()
}

// expectAdviceToUpgrade waits for a log line that has the given message and names the version to
// install. That line must not also advise stopping the nodes that are serving.
func expectAdviceToUpgrade(m *testkit.Member, message string) {
	m.T.Helper()
	pattern := regexp.MustCompile(message + ".*" + regexp.QuoteMeta(tooOldText) + ".*\n")
	testkit.Eventually(m.T, "the log names the version", func() bool { return pattern.MatchString(m.Stderr.String()) })
	if line := pattern.FindString(m.Stderr.String()); strings.Contains(line, "stop") {
		m.T.Errorf("the log advises stopping a node: %s", line)
	}
}

func TestNewNodeWaitsUntilOldNodesAreUpgraded(t *testing.T) {
	withOldNode(t, func(t *testing.T, old, current *testkit.Member) {
		old.Start()
		current.Start()
		expectNotAdmitted(current, tooOldText)
		expectAdviceToUpgrade(current, "the cluster does not admit it")
		expectOneRing(t, old)

		restartWithBinary(old, server.Release(t, "0.7.0"))
		expectOneRing(t, old, current)
	})
}

func TestOldNodeIsRefusedAndStopsNoRunningNode(t *testing.T) {
	withOldNode(t, func(t *testing.T, old, current *testkit.Member) {
		current.Start()
		subscriber := current.Subscribe("k", "", "1")
		old.Start()
		expectNotAdmitted(old, tooOldText)
		expectInStatus(current, tooOldText)
		expectAdviceToUpgrade(current, "link refused")
		expectOneRing(t, current)
		current.Push("k", "1", "")
		if m := subscriber.Next(); string(m.Msg) != "1" {
			t.Errorf("the subscriber got %s, want 1", m.Msg)
		}

		restartWithBinary(current, testkit.BinaryPath())
		expectOneRing(t, current)
		expectNotAdmitted(old, tooOldText)
	})
}

// The new node never learns the version of the crashed one, which is still registered.
func TestNodeThatStartsAfterACrashStoresTags(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{
		Idle: true, Direct: true, Registry: storeRegistry,
	})
	survivor, crashing, late := c.Members[0], c.Members[1], c.Members[2]
	survivor.Start()
	crashing.Start()
	c.AwaitRing(survivor, crashing)
	crashing.Kill()
	late.Start()

	key := c.KeyOf(late)
	late.Push(key, "1", "?tag=event:paid")
	if got := testkit.DoHTTP(t, "GET", survivor.AdminURL("/v1/keys/"+key+"/messages"), ""); !strings.Contains(got.Body, `"event":"paid"`) {
		t.Errorf("the messages are %s, want one with its tag", got.Body)
	}
}
