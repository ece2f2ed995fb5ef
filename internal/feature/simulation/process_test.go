package simulation_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/feature/occupancy"
	"gopush/internal/peers"
)

// A process is one run of a node.
type process struct {
	w     *world
	name  string
	nodes *nodes
	features

	ctx    context.Context // ends when the process stops
	cancel context.CancelFunc
	tasks  sync.WaitGroup // the features, and the requests in progress

	// w.mu guards the following fields.
	isDead       bool // all its calls fail
	isDraining   bool // it accepts no clients
	stalledUntil time.Time
}

// process returns the running process of a node, or nil.
func (w *world) process(name string) (p *process) {
	w.locked(func() { p = w.processes[name] })
	return p
}

// start starts a process for a node, and makes the node a member. It waits while the store fails.
func (w *world) start(name string) {
	p := &process{w: w, name: name}
	p.nodes = &nodes{p: p, handlers: map[string]peers.Handler{}}
	p.nodes.view.Store(&ring{})
	p.ctx, p.cancel = context.WithCancel(context.Background())
	for end := time.Now().Add(recoveryTime); ; time.Sleep(storeTimeout) {
		if err := p.open(); err == nil {
			break
		} else if time.Now().After(end) {
			panic(err)
		}
	}
	p.run()
	w.logf("%s has started", name)
	var view ring
	w.locked(func() { w.processes[name], view = p, w.ring })
	p.adopt(&view)
	if !slices.Contains(view.names, name) {
		w.setMember(name, w.newRandom("join", name).IntN(len(nodeNames)))
	}
}

// run starts the features. The hub runs until they have returned, because they may still push.
func (p *process) run() {
	for _, task := range p.backgroundTasks() {
		p.tasks.Go(func() { task(p.ctx) })
	}
	ctx, stopHub := context.WithCancel(context.Background())
	p.w.running.Go(func() { p.hub.Run(ctx) })
	p.w.running.Go(func() {
		p.tasks.Wait()
		stopHub()
	})
}

// stop lets the features finish their work, and waits for them.
func (p *process) stop() {
	p.w.locked(p.cancel)
	p.tasks.Wait()
}

// kill ends p at once. Its goroutines return later, but reach nobody. The calls that are already
// on their way still arrive.
func (p *process) kill() {
	p.w.locked(func() {
		p.isDead = true
		p.cancel()
		delete(p.w.processes, p.name)
	})
}

// requestTimeout limits the time for which a process works on a request.
const requestTimeout = 10 * time.Second

// serve runs a request of a client, of the backend or of another node. It fails if p is nil or has
// stopped, and if p is killed before it can answer.
func (p *process) serve(request func(context.Context) error) (err error) {
	if p == nil {
		return errRefused
	}
	p.w.locked(func() {
		err = p.ctx.Err()
		if err == nil {
			p.tasks.Add(1)
		}
	})
	if err != nil {
		return errRefused
	}
	defer p.tasks.Done()
	ctx, cancel := context.WithTimeout(p.ctx, requestTimeout)
	defer cancel()
	err = request(ctx)
	p.w.locked(func() {
		if p.isDead {
			err = errLost
		}
	})
	return err
}

// A visit is a connection of a user, or a subscription to a key.
type visit struct {
	name     string
	p        *process
	hasEnded bool // guarded by w.mu
}

// begin reports whether the process has accepted the client.
func (v *visit) begin() (ok bool) {
	p := v.p
	p.w.locked(func() {
		ok = !p.isDraining
		if !ok {
			return
		}
		p.w.history.visits = append(p.w.history.visits, v)
		if strings.HasPrefix(v.name, "key:") {
			p.occupancy.Occupied(v.name)
			p.occupancy.Subscribed(v.name, occupancy.Client{})
		} else {
			p.occupancy.Online(v.name)
		}
	})
	p.w.logf("%s comes to %s: %v", v.name, p.name, ok)
	return ok
}

// end ends the visit, unless it has ended already.
func (v *visit) end() {
	hadEnded := false
	v.p.w.locked(func() { hadEnded, v.hasEnded = v.hasEnded, true })
	switch {
	case hadEnded:
		return
	case strings.HasPrefix(v.name, "key:"):
		v.p.occupancy.Vacated(v.name)
	default:
		v.p.occupancy.Offline(v.name)
	}
	v.p.w.logf("%s leaves %s", v.name, v.p.name)
}

// disconnectAll ends all visits of p, and refuses new ones.
func (p *process) disconnectAll() {
	var visits []*visit
	p.w.locked(func() { p.isDraining, visits = true, p.w.history.visits })
	for _, v := range visits {
		if v.p == p {
			v.end()
		}
	}
}
