package clients

import (
	"os/exec"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// runPusherScenarios runs scenarios of pusher/scenarios.js in Node.js, all at the same time.
func runPusherScenarios(t *testing.T, settings string, names ...string) {
	t.Helper()
	args := append([]string{testkit.PusherFolder + "node.js", settings}, names...)
	if out, err := exec.CommandContext(t.Context(), testenv.Program(t, "node"), args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestPusherLibrariesWorkWithOneNode(t *testing.T) {
	testkit.ForEachStore(t, []string{"memory", "pebble"}, func(t *testing.T, store []string) {
		backend := testkit.StartPusherBackend(t)
		n := testkit.StartNode(t, append(store, backend.Flags()...)...)
		runPusherScenarios(t, backend.Settings(n, n, n), testkit.PusherScenarios()...)
	})
}

func TestPusherLibrariesWorkInClusterThatLosesNode(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		if cfg.Postgres != nil {
			testenv.Repetition(t)
		}
		settings := testkit.StartPusherBackend(t).StartCluster(t, cfg)
		runPusherScenarios(t, settings, testkit.PusherScenarios()...)
		runPusherScenarios(t, settings, "crash")
	})
}
