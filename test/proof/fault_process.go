package proof

import (
	"context"
	"math/rand/v2"
	"time"

	"gopush/internal/testkit/server"
)

// KillNode kills a node with SIGKILL and restarts it after a while.
func KillNode() FaultKind {
	return FaultKind{
		Name: "kill -9 of a node", MinDuration: 50 * time.Millisecond, MaxDuration: 4 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault { return &killFault{randomNodeProcess(t, rng)} },
	}
}

// PauseNode pauses a node with SIGSTOP, sometimes for longer than every timeout.
func PauseNode() FaultKind {
	return FaultKind{
		Name: "SIGSTOP of a node", MinDuration: 200 * time.Millisecond, MaxDuration: 8 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault { return &pauseFault{randomNodeProcess(t, rng)} },
	}
}

// RestartNode stops a node with SIGTERM and restarts it.
func RestartNode() FaultKind {
	return FaultKind{
		Name: "SIGTERM of a node", MaxDuration: time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault { return &terminateFault{randomNodeProcess(t, rng)} },
	}
}

// KillStore kills a server of the shared store and restarts it. Acknowledged writes survive in the
// server's append-only file.
func KillStore() FaultKind {
	return FaultKind{
		Name: "kill -9 of the store", MinDuration: 50 * time.Millisecond, MaxDuration: 4 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault { return &killFault{randomProcess(t.Store, rng)} },
	}
}

// PauseStore pauses a server of the shared store with SIGSTOP.
func PauseStore() FaultKind {
	return FaultKind{
		Name: "SIGSTOP of the store", MinDuration: 200 * time.Millisecond, MaxDuration: 6 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault { return &pauseFault{randomProcess(t.Store, rng)} },
	}
}

// KillRegistry kills the registry and restarts it.
func KillRegistry() FaultKind {
	return FaultKind{
		Name: "kill -9 of the registry", MinDuration: 50 * time.Millisecond, MaxDuration: 6 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault { return &killFault{randomProcess(t.Registry, rng)} },
	}
}

func randomNodeProcess(t *Topology, rng *rand.Rand) *server.Process {
	return t.Nodes[rng.IntN(len(t.Nodes))].Process
}

func randomProcess(all []*server.Process, rng *rand.Rand) *server.Process {
	return all[rng.IntN(len(all))]
}

// killFault is a fault that kills and restarts a process.
type killFault struct{ p *server.Process }

func (k *killFault) Name() string { return "kill -9 of " + k.p.Name }

func (k *killFault) Inject(context.Context) error {
	k.p.Kill()
	return nil
}

func (k *killFault) Heal(ctx context.Context) error { return k.p.StartWithRetries(ctx) }

// pauseFault is a fault that pauses a process.
type pauseFault struct{ p *server.Process }

func (h *pauseFault) Name() string { return "SIGSTOP of " + h.p.Name }

func (h *pauseFault) Inject(context.Context) error { return h.p.Pause() }

func (h *pauseFault) Heal(context.Context) error { return h.p.Resume() }

// terminateFault is a fault that sends SIGTERM to a process and restarts it.
type terminateFault struct{ p *server.Process }

func (d *terminateFault) Name() string { return "SIGTERM of " + d.p.Name }

func (d *terminateFault) Inject(ctx context.Context) error { return d.p.Terminate(ctx) }

func (d *terminateFault) Heal(ctx context.Context) error { return d.p.StartWithRetries(ctx) }
