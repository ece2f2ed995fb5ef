package simulation

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"gopush/internal/node"
	"gopush/internal/store"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/network"
	"gopush/test/simulation/trace"
)

// stopTimeout is enough for a drain and a shutdown, even if the longest freeze interrupts them.
const stopTimeout = 2*time.Minute + maxFault

// cluster starts and stops the nodes, and is their load balancer.
type cluster struct {
	world     *world
	processes []*process // those that are running
	lastHost  network.Host
	waiters   []func() // see awaitChange
}

// A process is one run of a node.
type process struct {
	kernel.Process
	name      string
	host      network.Host
	endpoint  *network.Endpoint
	terminate func() // like SIGTERM

	hasStarted bool
	isLeaving  bool // a fault is ending or replacing the process
	silence    silence
	comeback   *comeback // nil unless the process has returned from a silence
}

func (p *process) String() string { return fmt.Sprintf("%s@%d", p.name, p.host) }

// add starts a node on a new host. If the name is empty, the node gets a new one.
func (c *cluster) add(name string) *process {
	c.lastHost++
	return c.start(cmp.Or(name, fmt.Sprint("n", c.lastHost)), c.lastHost)
}

// start starts a node, and does not wait for it. Like a supervisor, it tries again after a failure.
func (c *cluster) start(name string, h network.Host) *process {
	ctx, terminate := context.WithCancel(context.Background())
	p := &process{name: name, host: h, endpoint: c.world.network.Attach(h), terminate: terminate}
	p.Jitter = c.world.scenario.jitter
	c.processes = append(c.processes, p)
	c.world.exception.noteStart(p)

	go func() {
		var err error
		p.Run(func() { err = c.runNode(ctx, p) })
		c.world.trace.Printf(trace.Cluster, "%v exits: %v", p, err)
		c.kill(p)
		if !p.isLeaving {
			c.start(name, h).Freeze(time.Second)
		}
	}()
	return p
}

// runNode is the main function of a process.
func (c *cluster) runNode(ctx context.Context, p *process) error {
	s := c.world.scenario
	cfg, err := s.config(p.name, p.host)
	if err != nil {
		panic(err)
	}
	offset := kernel.Pick(0, s.skew, rand.N(s.skew+1)) - s.skew/2
	c.world.trace.Printf(trace.Cluster, "%v starts, with its clock off by %v", p, offset)

	program := node.Program{
		NoSafetyNet: !s.hasSafetyNet,
		Machine: node.Machine{
			Listen: p.endpoint.Listen,
			Dial:   p.endpoint.Dial,
			Store:  c.openStore(p),
			Now:    func() time.Time { return time.Now().Add(offset) },
		},
	}
	n, err := program.Open(ctx, cfg, slog.New(slog.NewTextHandler(nodeLog{c, p}, nil)), new(slog.LevelVar))
	if err != nil {
		return err
	}
	go func() {
		<-n.Ready()
		p.hasStarted = true
	}()
	return n.Run(ctx)
}

func (c *cluster) openStore(p *process) store.Backend {
	if c.world.scenario.setup == local {
		return c.world.database.OpenLocal(p.host)
	}
	return c.world.database.Connect(p.endpoint)
}

func (c *cluster) kill(p *process) {
	if !p.IsDead() {
		c.world.exception.noteEnd(p)
	}
	p.Kill()
	p.endpoint.Close()
	c.processes = slices.DeleteFunc(c.processes, func(other *process) bool { return other == p })
}

// stop stops a node cleanly, and waits for it.
func (c *cluster) stop(p *process) {
	c.world.trace.Printf(trace.Cluster, "%v is told to stop", p)
	p.terminate()
	hasStopped := await(stopTimeout, p.IsDead)
	if !hasStopped {
		c.world.report(trace.NodeLog, fmt.Errorf("hang: %v does not stop", p))
		c.kill(p)
	}
}

// pick returns a random node that has started, or nil. It ignores /readyz, because the guarantees
// must also hold on a node that is draining or cut off.
func (c *cluster) pick() *process {
	started := slices.DeleteFunc(slices.Clone(c.processes), func(p *process) bool { return !p.hasStarted })
	if len(started) == 0 {
		return nil
	}
	return kernel.Pick(started...)
}

// staying returns the processes that no fault is ending.
func (c *cluster) staying() []*process {
	return slices.DeleteFunc(slices.Clone(c.processes), func(p *process) bool { return p.isLeaving })
}

// on returns the process that runs on the host, or nil.
func (c *cluster) on(h network.Host) *process {
	for _, p := range c.processes {
		if p.host == h {
			return p
		}
	}
	return nil
}

// awaitChange waits for one of the next faults or lines in a node's log, but not beyond the limit.
// Races are most likely at those moments.
func (c *cluster) awaitChange(limit time.Duration) {
	ctx, wake := context.WithTimeout(context.Background(), limit)
	c.waiters = append(c.waiters, wake)
	<-ctx.Done()
}

// noteChange ends a quarter of the calls of awaitChange.
func (c *cluster) noteChange() {
	waiters := c.waiters
	c.waiters = nil
	for _, wake := range waiters {
		if kernel.OneIn(4) {
			wake()
		} else {
			c.waiters = append(c.waiters, wake)
		}
	}
}

// nodeLog adds the log of a process to the trace.
type nodeLog struct {
	cluster *cluster
	process *process
}

func (l nodeLog) Write(line []byte) (int, error) {
	_, withoutTime, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
	l.cluster.world.trace.Printf(trace.NodeLog, "%v %s", l.process, withoutTime)
	l.cluster.noteChange()
	return len(line), nil
}
