package proof_test

import (
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

// redisLossCases returns the runs in which Redis loses data.
func redisLossCases() []testCase {
	start := func(name string, fault func(dir string) proof.FaultKind) startFunc {
		return func(t *testing.T, binary, dir string) (proof.Config, error) {
			testenv.Program(t, "redis-server")
			topology, err := proof.NewCluster(binary, dir, "store")
			if err == nil {
				topology.Name += ", " + name
			}
			return proof.Config{Topology: topology, FaultInterval: 8 * time.Second, Faults: []proof.FaultKind{fault(dir)}}, err
		}
	}
	return []testCase{
		{name: "lost data, Redis is emptied", long: true, losesMessages: true, scenarioInterval: 15 * time.Second, start: start("emptied", proof.EmptyRedis)},
		{
			name: "lost data, Redis is restored", long: true, losesMessages: true, scenarioInterval: 15 * time.Second,
			start: start("restored from backups", proof.RestoreRedis),
		},
		{
			name: "lost data, no node watches Redis", long: true, losesMessages: true, scenarioInterval: 15 * time.Second,
			start: start("restored while no node runs", proof.RestoreRedisWithoutNodes),
		},
	}
}

func startWithRestores(_ *testing.T, binary, dir string) (proof.Config, error) {
	topology, err := proof.NewSingleNode(binary, dir)
	if err == nil {
		topology.Name = "one node, embedded store, restored from backups"
	}
	return proof.Config{Topology: topology, Faults: []proof.FaultKind{proof.RestoreBackup()}}, err
}

// After a restore, version 0.4.0 continues a stream across the hole, and takes a Pusher page
// without a position for a new one.
func TestCheckerFindsKnownBugsOfRestores(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	binary := server.Release(t, "0.4.0")
	want := []proof.Finding{{Violation: proof.UnreportedGap, Text: `^stream .* instead of`}, {Violation: proof.UnreportedGap, Text: `Pusher wsPath`}}
	expectFindings(t, want, func(try time.Duration) proof.Config {
		cfg := mustStart(t, startWithRestores, binary)
		cfg.Pusher, cfg.Streams, cfg.LosesData = true, true, true
		cfg.Duration, cfg.SettleTimeout, cfg.Load.Subscribers = try*10*time.Second, 10*time.Second, 13
		return cfg
	})
}
