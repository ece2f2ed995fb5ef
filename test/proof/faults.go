package proof

import (
	"context"
	"math/rand/v2"
	"time"

	"gopush/internal/testkit/server"
)

// KillNode kills a node with SIGKILL and restarts it after a while.
func KillNode() Kind {
	return Kind{
		Name: "kill -9 of a node", Shortest: 50 * time.Millisecond, Longest: 4 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault { return &killed{anyNode(t, draw)} },
	}
}

// HaltNode pauses a node with SIGSTOP, sometimes for longer than every timeout.
func HaltNode() Kind {
	return Kind{
		Name: "SIGSTOP of a node", Shortest: 200 * time.Millisecond, Longest: 8 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault { return &halted{anyNode(t, draw)} },
	}
}

// RestartNode stops a node with SIGTERM and restarts it.
func RestartNode() Kind {
	return Kind{
		Name: "SIGTERM of a node", Longest: time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault { return &terminated{anyNode(t, draw)} },
	}
}

// KillStore kills a server of the shared store and restarts it. Its acknowledged writes survive in
// its file.
func KillStore() Kind {
	return Kind{
		Name: "kill -9 of the store", Shortest: 50 * time.Millisecond, Longest: 4 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault { return &killed{anyOf(t.Store, draw)} },
	}
}

// HaltStore pauses a server of the shared store with SIGSTOP.
func HaltStore() Kind {
	return Kind{
		Name: "SIGSTOP of the store", Shortest: 200 * time.Millisecond, Longest: 6 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault { return &halted{anyOf(t.Store, draw)} },
	}
}

// KillRegistry kills the registry and restarts it.
func KillRegistry() Kind {
	return Kind{
		Name: "kill -9 of the registry", Shortest: 50 * time.Millisecond, Longest: 6 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault { return &killed{anyOf(t.Registry, draw)} },
	}
}

func anyNode(t *Topology, draw *rand.Rand) *server.Process {
	return t.Nodes[draw.IntN(len(t.Nodes))].Process
}

func anyOf(all []*server.Process, draw *rand.Rand) *server.Process { return all[draw.IntN(len(all))] }

// killed is a fault that kills and restarts a process.
type killed struct{ p *server.Process }

func (k *killed) Name() string { return "kill -9 of " + k.p.Name }

func (k *killed) Inject(context.Context) error {
	k.p.Kill()
	return nil
}

func (k *killed) Heal(ctx context.Context) error { return k.p.StartWithRetries(ctx) }

// halted is a fault that pauses a process.
type halted struct{ p *server.Process }

func (h *halted) Name() string { return "SIGSTOP of " + h.p.Name }

func (h *halted) Inject(context.Context) error { return h.p.Pause() }

func (h *halted) Heal(context.Context) error { return h.p.Resume() }

// terminated is a fault that sends SIGTERM to a process and restarts it.
type terminated struct{ p *server.Process }

func (d *terminated) Name() string { return "SIGTERM of " + d.p.Name }

func (d *terminated) Inject(ctx context.Context) error { return d.p.Terminate(ctx) }

func (d *terminated) Heal(ctx context.Context) error { return d.p.StartWithRetries(ctx) }
