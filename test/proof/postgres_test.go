package proof_test

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/test/proof"
)

// postgresCases returns the runs that use PostgreSQL.
func postgresCases() []testCase {
	return []testCase{
		{name: "postgres with failovers", brief: true, start: startSynchronousPostgres},
		{name: "lagging standby", long: true, losesMessages: true, start: startAsynchronousPostgres},
	}
}

func startSynchronousPostgres(t *testing.T, binary, dir string) (proof.Config, error) {
	server.NeedPostgres(t)
	p, err := proof.NewPostgres(t.Context(), binary, dir, proof.Synchronous)
	if err != nil {
		return proof.Config{}, err
	}
	cfg := proof.Config{Topology: p.Topology, WakeUps: true, Faults: p.Failovers()}
	if *hours == 0 && *only == "" {
		return cfg, nil // A brief run has time for one or two faults, which must be failovers.
	}
	// Two schedules let faults of nodes overlap those of the database. The pauses are long, so that
	// there is time to push.
	cfg.ConcurrentFaults, cfg.FaultInterval = 2, 5*time.Second
	cfg.Faults = slices.Concat(cfg.Faults, p.Outages(), nodeFaults(2))
	return cfg, nil
}

func startAsynchronousPostgres(t *testing.T, binary, dir string) (proof.Config, error) {
	server.NeedPostgres(t)
	p, err := proof.NewPostgres(t.Context(), binary, dir, proof.Asynchronous)
	if err != nil {
		return proof.Config{}, err
	}
	return proof.Config{Topology: p.Topology, FaultInterval: 4 * time.Second, Faults: p.Failovers()}, nil
}

// nodeFaults returns the faults of the nodes' processes, each with the given weight.
func nodeFaults(weight int) []proof.FaultKind {
	kinds := []proof.FaultKind{proof.KillNode(), proof.PauseNode(), proof.RestartNode()}
	for i := range kinds {
		kinds[i].Weight = weight
	}
	return kinds
}
