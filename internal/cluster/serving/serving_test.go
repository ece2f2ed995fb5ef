package serving_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/serving"
	"gopush/internal/store"
	"gopush/internal/testkit/testenv"
)

const timeout = 6 * time.Second

var errCut = errors.New("cut off")

// world is a store and the processes that use it. Its time is that of a synctest bubble.
type world struct {
	t           *testing.T
	hasNoLinks  bool
	beforeBegin func() // runs once, between FindRunning and Begin
	firstErr    error  // the result of the store's calls in FindRunning

	mu        sync.Mutex // guards the following fields, and the state of all processes
	records   map[string]store.Lease
	processes map[string]*process
}

// process is a Lease with its connections to the store and to the other processes.
type process struct {
	store.Leases
	*serving.Lease
	w    *world
	name string
	stop func()

	storeErr error // the result of its calls of the store
	hangs    bool  // its calls of the store fail only at their deadline
	side     int   // it reaches only the processes on the same side
	rejects  bool  // its connections to other sides are refused instead of getting no answer
	isDead   bool
	catchErr error
	closes   int // how often it has closed its clients
}

func inWorld(t *testing.T, test func(w *world, a, b, c *process)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}}
		a, b, c := w.start("a", "a"), w.start("b", "b"), w.start("c", "c")
		time.Sleep(timeout)
		test(w, a, b, c)
	})
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) start(name, place string) *process {
	p := &process{w: w, name: name}
	ask := p.ask
	if w.hasNoLinks {
		ask = nil
	}
	p.Lease = serving.New(serving.Config{
		Store: p, Self: cluster.Process{Name: name, Instance: name}, Place: place, Timeout: timeout, Ask: ask, Log: slog.New(slog.DiscardHandler),
		CloseClients: func(context.Context) { w.change(func() { p.closes++ }) },
		CatchUp: func(context.Context) (err error) {
			w.change(func() { err = p.catchErr })
			return err
		},
	})
	w.change(func() { w.processes[name] = p })
	ctx, cancel := context.WithCancel(context.Background())
	if w.hasNoLinks {
		w.change(func() { p.storeErr = w.firstErr })
		p.FindRunning(ctx)
		w.change(func() { p.storeErr = nil })
	}
	if f := w.beforeBegin; f != nil {
		w.beforeBegin = nil
		f()
	}
	p.Begin(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { p.Run(ctx) })
	p.stop = func() { cancel(); wg.Wait() }
	w.t.Cleanup(p.stop)
	time.Sleep(130 * time.Millisecond) // The processes do not run in step.
	return p
}

func (p *process) kill() {
	p.w.change(func() { p.storeErr, p.isDead = errCut, true })
	p.stop()
}

func (p *process) useStore(ctx context.Context, f func()) (err error) {
	hangs := false
	p.w.change(func() {
		err, hangs = p.storeErr, p.hangs
		if err == nil {
			f()
		}
	})
	if err != nil && hangs {
		<-ctx.Done()
	}
	return err
}

func (p *process) RenewLease(ctx context.Context, l store.Lease, _ time.Duration) error {
	return p.useStore(ctx, func() { p.w.records[l.ID] = l })
}

func (p *process) ListLeases(ctx context.Context) (r store.LeaseList, err error) {
	err = p.useStore(ctx, func() { r.Leases = slices.Collect(maps.Values(p.w.records)) })
	return r, err
}

func (p *process) ask(ctx context.Context, to cluster.Process, query string) ([]string, error) {
	p.w.mu.Lock()
	other := p.w.processes[to.Name]
	isDead, isReached := other.isDead, other.side == p.side
	isRejected := !isReached && (p.rejects || other.rejects)
	p.w.mu.Unlock()
	switch {
	case isRejected:
		return nil, syscall.ECONNREFUSED
	case !isReached:
		<-ctx.Done()
		return nil, errCut
	case isDead:
		return nil, syscall.ECONNREFUSED
	}
	return other.Answer(ctx, query)
}

func (p *process) lists(other *process) bool {
	others, _ := p.Others(context.Background())
	return slices.ContainsFunc(others, func(o cluster.Process) bool { return o.Name == other.name })
}

func (w *world) expectUndisturbed(all ...*process) {
	w.t.Helper()
	w.change(func() {
		for _, p := range all {
			if p.closes > 0 || !p.IsHeld() {
				w.t.Errorf("%s has closed its clients %d times, and its lease says: %v", p.name, p.closes, p.Err())
			}
		}
	})
}

func TestProcessWithoutStoreStopsAndCatchesUp(t *testing.T) {
	inWorld(t, func(w *world, a, b, c *process) {
		before := time.Now()
		w.change(func() { c.storeErr, c.catchErr = errCut, errCut })
		time.Sleep(timeout / 2)
		w.expectUndisturbed(c)
		time.Sleep(timeout)
		if _, isComplete := c.Others(t.Context()); !errors.Is(c.Err(), cluster.ErrCutOff) || isComplete || a.lists(c) {
			t.Fatalf("c says %v, its list is complete: %v, and a lists c: %v", c.Err(), isComplete, a.lists(c))
		}
		w.change(func() { c.storeErr = nil })
		time.Sleep(timeout)
		if c.IsHeld() {
			t.Error("c serves although it has not caught up")
		}
		w.change(func() { c.catchErr = nil })
		time.Sleep(time.Second)
		if !c.IsHeld() || c.IsHeldSince(before) || !a.lists(c) {
			t.Errorf("c says %v, held without a break: %v, and a lists c: %v", c.Err(), c.IsHeldSince(before), a.lists(c))
		}
		w.expectUndisturbed(a, b)
	})
}

func TestFirstLeaseNeedsARecordAndTheRevocations(t *testing.T) {
	for name, fail := range map[string]func(*process){
		"without a record":        func(p *process) { p.storeErr = errCut },
		"without the revocations": func(p *process) { p.catchErr = errCut },
	} {
		inWorld(t, func(w *world, a, _, _ *process) {
			w.beforeBegin = func() { w.change(func() { fail(w.processes["d"]) }) }
			d := w.start("d", "d")
			if d.IsHeld() {
				t.Errorf("a new process serves %s", name)
			}

			w.change(func() { d.storeErr, d.catchErr = nil, nil })
			time.Sleep(timeout / 2)
			if !d.IsHeld() || !a.lists(d) {
				t.Errorf("after a start %s, d says %v, and a lists d: %v", name, d.Err(), a.lists(d))
			}
		})
	}
}

func TestOutageForAllEndsNoLease(t *testing.T) {
	for name, during := range map[string]func(w *world, c *process){
		"nothing else":     func(*world, *process) {},
		"the data is lost": func(w *world, _ *process) { w.change(func() { clear(w.records) }) },
		"a process ends":   func(_ *world, c *process) { c.kill() },
		"a machine fails":  func(w *world, c *process) { w.change(func() { c.side = 1 }); c.kill() },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world, a, b, c *process) {
				w.change(func() { a.storeErr, a.hangs, b.storeErr, c.storeErr = errCut, true, errCut, errCut })
				during(w, c)
				time.Sleep(10 * timeout)
				w.change(func() { b.storeErr = nil })
				time.Sleep(timeout / 3)
				w.change(func() { a.storeErr = nil })
				time.Sleep(10 * timeout)
				w.expectUndisturbed(a, b)
			})
		})
	}
}

func TestEndedProcessesAreNotListed(t *testing.T) {
	inWorld(t, func(w *world, a, b, c *process) {
		b.stop()
		if a.lists(b) {
			t.Error("a process that has stopped is listed")
		}
		c.kill()
		if !a.lists(c) {
			t.Error("a process that has just gone silent is not listed")
		}
		d := w.start("d", "c")
		if a.lists(c) || !a.lists(d) {
			t.Errorf("after d has taken the place of c, a lists c: %v, and d: %v", a.lists(c), a.lists(d))
		}
		d.SetSuspended(true)
		time.Sleep(time.Second)
		if d.IsHeld() || a.lists(d) {
			t.Errorf("the suspended d serves: %v, and is listed: %v", d.IsHeld(), a.lists(d))
		}
	})
}

// A store that returns from an older snapshot has the records of processes that have ended since.
func TestRestoredRecordsOfEndedProcessesAreIgnored(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world, a, b, c *process) {
		var snapshot map[string]store.Lease
		w.change(func() { snapshot = maps.Clone(w.records) })
		for _, p := range []*process{a, b, c} {
			p.kill()
			w.change(func() { p.side = 1 }) // Its successor does not answer for it.
		}
		all := []*process{w.start("a2", "a"), w.start("b2", "b"), w.start("c2", "c")}
		time.Sleep(timeout)

		w.change(func() { w.records = snapshot })
		time.Sleep(timeout)
		for _, p := range all {
			if p.lists(a) || p.lists(b) || p.lists(c) {
				t.Errorf("%s lists a process that has ended", p.name)
			}
			w.change(func() { p.storeErr = errCut })
		}
		time.Sleep(3 * timeout)
		w.expectUndisturbed(all...)
	})
}

func TestMinorityWaitsForUnreachableMajority(t *testing.T) {
	inWorld(t, func(w *world, a, b, c *process) {
		w.change(func() { a.storeErr, b.storeErr, c.side = errCut, errCut, 1 })
		time.Sleep(5 * time.Minute)
		w.expectUndisturbed(a, b, c)
		if !c.lists(a) || !c.lists(b) {
			t.Error("c does not list the processes that still serve")
		}
		time.Sleep(time.Hour)
		if c.lists(a) {
			t.Error("c waits for ever")
		}
		w.change(func() { a.storeErr, b.storeErr = nil, nil })
		since := time.Now()
		time.Sleep(timeout)
		if !a.IsHeld() || a.IsHeldSince(since) {
			t.Errorf("a says %v, and has kept its dropped lease: %v", a.Err(), a.IsHeldSince(since))
		}
	})
}

func TestProcessBehindRejectingFirewallLosesItsLease(t *testing.T) {
	inWorld(t, func(w *world, a, b, c *process) {
		w.change(func() { c.storeErr, c.side, c.rejects = syscall.ECONNREFUSED, 1, true })
		time.Sleep(2 * timeout)
		if c.IsHeld() || a.lists(c) {
			t.Errorf("c serves: %v, and a lists it: %v", c.IsHeld(), a.lists(c))
		}
		w.expectUndisturbed(a, b)
	})
}

func TestMajorityBehindRejectingFirewallStaysListed(t *testing.T) {
	inWorld(t, func(w *world, a, b, c *process) {
		w.change(func() { a.storeErr, b.storeErr, c.side, c.rejects = errCut, errCut, 1, true })
		time.Sleep(time.Minute)
		w.expectUndisturbed(a, b, c)
		if !c.lists(a) || !c.lists(b) {
			t.Error("c does not list the processes that still serve")
		}
	})
}

func TestProcessKeepsItsClientsAfterItsPredecessorHasCrashed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
		w.start("crashed", "elsewhere").kill()
		began := time.Now()
		a := w.start("a", "a")
		if a.AwaitNotice(t.Context()) || time.Since(began) > 2*time.Second || a.IsOverlapping() {
			t.Errorf("after %v, the crashed process counts as running", time.Since(began))
		}
		w.change(func() { a.storeErr = errCut })
		time.Sleep(time.Minute)
		w.change(func() { a.storeErr = nil })
		time.Sleep(2 * timeout)
		if others, _ := a.Others(t.Context()); len(others) != 0 {
			t.Errorf("a lists %v, want nobody", others)
		}
		w.expectUndisturbed(a)
	})
}

func TestNewProcessWaitsUntilTheOldOneHasNoticedIt(t *testing.T) {
	for outage, want := range map[time.Duration]bool{0: true, timeout / 2: true, 2 * timeout: false} {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
			old := w.start("old", "here")
			if began := time.Now(); !old.AwaitNotice(t.Context()) || time.Since(began) > 0 {
				t.Error("a process that is alone waits")
			}
			newer := w.start("newer", "elsewhere")
			w.change(func() { old.storeErr = errCut })
			time.AfterFunc(outage, func() { w.change(func() { old.storeErr = nil }) })
			began := time.Now()
			if got := newer.AwaitNotice(t.Context()); got != want || old.IsOverlapping() != want || time.Since(began) > timeout {
				t.Errorf("outage of %v: AwaitNotice = %v after %v, and the old process knows: %v; want %v", outage, got, time.Since(began), old.IsOverlapping(), want)
			}
		})
	}
}

func TestNewProcessWaitsForTheOldOneAfterAFailedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
		old := w.start("old", "here")
		w.firstErr = errCut
		newer := w.start("newer", "elsewhere")
		if !newer.AwaitNotice(t.Context()) || !old.IsOverlapping() {
			t.Error("the new process serves before the old one has noticed it")
		}
	})
}

func TestNewProcessWaitsForOneThatHasOvertakenItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
		var fast *process
		w.beforeBegin = func() { fast = w.start("fast", "here") }
		slow := w.start("slow", "elsewhere")
		if !slow.AwaitNotice(t.Context()) || !fast.IsOverlapping() {
			t.Error("the slow process serves before the fast one has noticed it")
		}
	})
}

func TestOverlapOutlastsAnOutageOfTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
		old, newer := w.start("old", "here"), w.start("newer", "elsewhere")
		time.Sleep(timeout)
		w.change(func() { old.storeErr, newer.storeErr = errCut, errCut })
		time.Sleep(time.Minute)
		w.change(func() { old.storeErr = nil })
		time.Sleep(time.Second)
		if old.EndOverlap(time.Now().Add(-timeout)) {
			t.Error("the overlap ends before the newer process has had time to write again")
		}
	})
}

func TestSuccessorIsForgottenSoonAfterAFailedDeploy(t *testing.T) {
	for _, lifetime := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
			old, newer := w.start("old", "here"), w.start("newer", "elsewhere")
			time.Sleep(lifetime)
			w.change(func() { newer.storeErr = errCut })
			time.Sleep(time.Second)
			if old.EndOverlap(time.Now().Add(-timeout)) || !slices.Equal(old.Overlapping(), []string{"newer"}) {
				t.Errorf("the old process overlaps %v, want the newer one", old.Overlapping())
			}
			time.Sleep(2 * timeout)
			if old.lists(newer) || newer.IsHeld() {
				t.Errorf("a successor that ran for %v is listed: %v, and serves: %v", lifetime, old.lists(newer), newer.IsHeld())
			}
			if !old.EndOverlap(time.Now().Add(-timeout)) || old.IsOverlapping() {
				t.Error("the overlap does not end")
			}
			w.expectUndisturbed(old)
		})
	}
}

// A process that starts while the others have lost the store is unknown to them.
func TestNewProcessEndsLeaseOfSilentOne(t *testing.T) {
	inWorld(t, func(w *world, a, b, c *process) {
		b.stop()
		c.stop()
		time.Sleep(timeout)
		w.change(func() { a.storeErr = errCut })
		time.Sleep(time.Minute)
		w.expectUndisturbed(a)
		d := w.start("d", "d")
		time.Sleep(2 * timeout)
		if a.IsHeld() || d.lists(a) {
			t.Errorf("a serves: %v, and d lists it: %v", a.IsHeld(), d.lists(a))
		}
	})
}

// One fault follows another: a process loses the store, its links or both, or all lose the store. A
// process that reaches the store always lists every process that serves clients.
func TestServingProcessesAreAlwaysListed(t *testing.T) {
	random := rand.New(rand.NewPCG(uint64(testenv.Seed(t)), 0))
	inWorld(t, func(w *world, a, b, c *process) {
		all, dropped := []*process{a, b, c}, 0
		for range 30 {
			victim, fault := all[random.IntN(len(all))], random.IntN(4)
			w.change(func() {
				victim.rejects = random.IntN(2) == 0
				victim.side = fault % 2
				switch fault {
				case 0, 1:
					victim.storeErr = errCut
				case 2:
					a.storeErr, b.storeErr, c.storeErr = errCut, errCut, errCut
				}
			})
			for range random.IntN(80) {
				time.Sleep(200 * time.Millisecond)
				for _, p := range all {
					if p == victim || p.storeErr != nil || p.lists(victim) {
						continue
					}
					dropped++
					if victim.IsHeld() {
						w.t.Fatalf("%s does not list %s, which serves", p.name, victim.name)
					}
				}
			}
			w.change(func() { a.storeErr, b.storeErr, c.storeErr, victim.side = nil, nil, nil, 0 })
			time.Sleep(3 * time.Second)
		}
		if dropped == 0 {
			w.t.Error("no record was dropped")
		}
	})
}

func TestOnlyTheNewestRunningProcessHasNoSuccessor(t *testing.T) {
	// Some platforms give all instances the same host name and ports.
	for _, place := range []string{"here", "elsewhere"} {
		synctest.Test(t, func(t *testing.T) {
			w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
			old := w.start("old", "here")
			time.Sleep(time.Minute)
			if old.IsOverlapping() {
				t.Error("a process that is alone saw another one")
			}
			newer := w.start("newer", place)
			time.Sleep(3 * time.Second)
			if !old.HasSuccessor() || newer.HasSuccessor() {
				t.Errorf("HasSuccessor = %v and %v, want true only for the old process", old.HasSuccessor(), newer.HasSuccessor())
			}
			if !old.IsOverlapping() || !newer.IsOverlapping() || !old.IsHeld() {
				t.Errorf("the processes saw each other: %v and %v, and the old one has the error %v", old.IsOverlapping(), newer.IsOverlapping(), old.Err())
			}
			if before := time.Now().Add(-time.Minute); old.WasShared(before) || !newer.WasShared(before) || !old.WasShared(time.Now()) {
				t.Error("WasShared does not report the times at which the other process ran")
			}
			w.expectUndisturbed(old, newer)
			newer.kill()
			time.Sleep(timeout)
			if old.HasSuccessor() {
				t.Error("a crashed process still counts as a successor")
			}
			w.change(func() { old.storeErr = errCut })
			time.Sleep(time.Minute)
			if old.HasSuccessor() {
				t.Error("a crashed process counts as a successor during an outage")
			}
			w.expectUndisturbed(old)
		})
	}
}

// The newer process cannot tell whether the old one was killed or has lost the store.
func TestSilentPredecessorIsListedOnlyWhileItServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, records: map[string]store.Lease{}, processes: map[string]*process{}, hasNoLinks: true}
		old, newer := w.start("old", "here"), w.start("newer", "elsewhere")
		time.Sleep(timeout)
		w.change(func() { old.storeErr = errCut })
		for began := time.Now(); newer.lists(old); time.Sleep(100 * time.Millisecond) {
			if time.Since(began) > 2*timeout {
				t.Fatal("the old process is still listed")
			}
		}
		if old.IsHeld() {
			t.Error("the old process serves, although it is not listed")
		}
		newer.kill()
		if w.start("restarted", "elsewhere").lists(newer) {
			t.Error("a process lists the crashed one whose place it has taken")
		}
	})
}

func TestOverlapBeginsAtTheFirstWriteAndLastsWhileWritesContinue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, hasNoLinks: true, records: map[string]store.Lease{}, processes: map[string]*process{}}
		w.start("a", "a")
		began := time.Now()
		b := w.start("b", "b")
		if took := time.Since(began); took > timeout/6 {
			t.Errorf("the start took %v, although the predecessor writes every %v", took, timeout/8)
		}

		time.Sleep(timeout)
		if b.EndOverlap(time.Now()) {
			t.Error("EndOverlap() = true between two writes of the predecessor, want false")
		}
	})
}
