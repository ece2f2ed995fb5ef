package proof

import (
	"context"
	"io"
	"time"
)

// Config describes a run. Topology is required, and all other fields have defaults.
type Config struct {
	Seed     uint64
	Topology *Topology   // must not be started; the run starts and stops it
	Load     Load        // pushers and subscribers
	Faults   []FaultKind // kinds of faults to inject; may be empty
	// duration of the load, without the final wait for subscribers to catch up; 0 means 20 s
	Duration         time.Duration
	FaultInterval    time.Duration // mean time between two faults; 0 means 1 s
	ConcurrentFaults int           // maximum number of simultaneous faults; 0 means 1
	// OverlappingFaults have one more schedule, so they can overlap Faults, but not each other.
	OverlappingFaults []FaultKind
	// Scenarios are played during the load, each on a key of its own. Their starts are spread over
	// Duration, and the load does not end before they are complete.
	Scenarios []Scenario
	// WakeUps turns events on, adds pushes with wake_after to the load, and checks their wake-ups.
	WakeUps bool
	// Pusher adds a Pusher app with resume, and clients and pushers for its channels.
	Pusher bool
	// SDK adds backends whose concurrent pushes share requests in the Go SDK.
	SDK bool
	// Replaces adds pushers whose messages replace earlier ones. The faults must lose no data.
	Replaces bool
	// Edits adds pushers that edit messages. It needs Replaces.
	Edits bool
	// Streams adds writers and readers of Durable Streams.
	Streams bool
	// LosesData must be set with Pusher or Streams if the faults lose stored data.
	LosesData bool
	// Access makes the run end the access of users, and look for nodes that withhold messages. It may
	// be nil.
	Access *Access
	// SettleTimeout is how long subscribers may take to catch up after all faults are healed. 0 means
	// 90 s, which covers the 45 s that the Go package needs to notice a dead connection.
	SettleTimeout time.Duration
	Log           io.Writer // receives a line for each fault and each phase; may be nil
}

// Run starts the topology and applies the load and the faults. It then heals all faults, waits
// until the subscribers have caught up, and checks the guarantees. Violations are listed in the
// report. An error means that the run itself failed, for example because a process did not start or
// a fault could not be healed.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	cfg.Duration, cfg.Load = orElse(cfg.Duration, 20*time.Second), cfg.Load.withDefaults()
	return newRun(cfg).run(ctx)
}

// RunScenario is like Run with a single scenario, without random load and without faults. It ends
// as soon as the scenario is complete.
func RunScenario(ctx context.Context, t *Topology, s Scenario) (*Report, error) {
	return newRun(Config{Topology: t, Scenarios: []Scenario{s}}).run(ctx)
}
