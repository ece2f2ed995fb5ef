package proof_test

import (
	"testing"
	"time"

	"gopush/test/proof"
)

// longFaultCase returns a run with quiet keys, whose faults last about a minute and thus outlast
// the nodes' timeouts and caches.
func longFaultCase(name string, start startFunc) testCase {
	tc := testCase{name: "long faults, " + name, long: true, minDuration: time.Minute, scenarioInterval: time.Hour}
	tc.start = func(t *testing.T, binary, dir string) (proof.Config, error) {
		cfg, err := start(t, binary, dir)
		if err != nil {
			return cfg, err
		}
		cfg.Topology.Name += ", long faults"
		cfg.Load = proof.Load{QuietKeys: 300, Subscribers: 2, Pushers: 1}
		cfg.ConcurrentFaults, cfg.FaultInterval = 1, 8*time.Second

		// A frozen node returns with all its outdated state, so freezes are frequent.
		freeze := proof.PauseNode()
		freeze.Weight = len(cfg.Faults) / 2
		cfg.Faults = append(cfg.Faults, freeze)
		for i := range cfg.Faults {
			cfg.Faults[i].MinDuration, cfg.Faults[i].MaxDuration = 55*time.Second, 65*time.Second
		}
		return cfg, nil
	}
	return tc
}

// longFaultCases returns those runs with long faults that need no network namespaces.
func longFaultCases() []testCase {
	tc := longFaultCase("Redis", startRedisAsRegistry)
	tc.programs = []string{"redis-server"}
	return []testCase{tc}
}
