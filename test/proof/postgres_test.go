package proof_test

import (
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/test/proof"
)

// postgresCases returns the runs that use PostgreSQL.
func postgresCases() []testCase {
	return []testCase{
		{name: "postgres with failovers", start: startSynchronousPostgres},
		{name: "lost data, postgres with a lagging standby", long: true, losesMessages: true, scenarioInterval: 15 * time.Second, start: startAsynchronousPostgres},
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
	cfg.FaultInterval = 4 * time.Second // Most pushers are blocked during a fault.
	cfg.Faults = append(cfg.Faults, p.Outages()...)
	cfg.OverlappingFaults = []proof.FaultKind{proof.KillNode(), proof.PauseNode(), proof.RestartNode()}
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
