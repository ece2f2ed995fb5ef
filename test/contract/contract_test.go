package contract

import (
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/testenv"
)

// A scenario is one way to put a promise to the test.
type scenario struct {
	name string
	// kinds has the kinds of credential that the scenario can use. A cell uses the first of them
	// that its path accepts, and a path that accepts none has no cell. Zero means any kind.
	kinds contract.CredentialKind
	// applies reports whether the path has the operation that the scenario is about. If it is nil,
	// every path has.
	applies func(*contract.Path) bool
	run     func(*cell)

	settings settings
	// isAlone means that each cell has a node of its own. Otherwise the cells share one.
	isAlone bool
	// events affect the whole node. Each happens once, when all cells have called cell.awaitEvent.
	events []func(*site)
	// needsQuiet means that the node has timeouts that the load of other scenarios could exceed. Such
	// scenarios end before the others begin.
	needsQuiet bool
}

// maxActiveCells limits the cells that work at the same time, so that no request waits for
// thousands of others on a busy machine.
const maxActiveCells = 24

// A run holds what all cells share.
type run struct {
	// Each cell that works has an element in one of these channels. A cell uses the second one
	// after a pause, so that it does not queue behind all the cells that have not begun.
	slots, laterSlots chan struct{}
	// sites has an element for each site that runs. The flag -parallel sets its capacity.
	sites chan struct{}
	// quiet waits until the scenarios with needsQuiet have ended.
	quiet sync.WaitGroup

	mu     sync.Mutex
	checks []string // the names of all checks so far
}

func newRun() *run {
	maxSites := flag.Lookup("test.parallel").Value.(flag.Getter).Get().(int)
	return &run{
		slots:      make(chan struct{}, maxActiveCells),
		laterSlots: make(chan struct{}, maxActiveCells),
		sites:      make(chan struct{}, maxSites),
	}
}

// The subtests start from goroutines instead of calling t.Parallel, because all cells of a scenario
// must wait for its events together. The flag -parallel limits the sites instead.
func TestContract(t *testing.T) {
	testenv.Slow(t)
	r := newRun()
	var all sync.WaitGroup
	r.quiet.Add(1)
	var listed sync.WaitGroup
	for _, p := range promises() {
		listed.Add(1)
		all.Go(func() { r.runPromise(t, p, sync.OnceFunc(listed.Done)) })
	}
	listed.Wait()
	r.quiet.Done()
	all.Wait()

	isComplete := !strings.Contains(flag.Lookup("test.run").Value.String(), "/") && flag.Lookup("test.skip").Value.String() == ""
	if isComplete && !t.Failed() {
		r.expectAllPatternsUsed(t)
	}
	t.Logf("%d checks were made or left out", len(r.checks))
}

// runPromise runs the scenarios of p. It calls listed when it has added them to r.quiet.
func (r *run) runPromise(t *testing.T, p promise, listed func()) {
	defer listed()
	t.Run(p.id(), func(t *testing.T) {
		var all sync.WaitGroup
		for _, s := range p.scenarios {
			if s.needsQuiet {
				r.quiet.Add(1)
			}
			all.Go(func() {
				if s.needsQuiet {
					defer r.quiet.Done()
				} else {
					r.quiet.Wait()
				}
				t.Run(s.name, func(t *testing.T) { r.runScenario(t, p.id()+"/"+s.name, &s) })
			})
		}
		listed()
		all.Wait()
	})
}

// runScenario runs the cells of s and its events.
func (r *run) runScenario(t *testing.T, name string, s *scenario) {
	paths := slices.DeleteFunc(contract.Paths(), func(p *contract.Path) bool {
		// Notices and deltas are options of subscriptions that have their own paths. To save time,
		// they use only the two kinds of credential to which every ending applies.
		if (p.Kind == contract.Notice || p.UsesDeltas) && s.kinds != 0 && s.kinds&(contract.SubscribeHook|contract.Signature) == 0 {
			return true
		}
		return s.kinds != 0 && s.kinds&p.Accepts == 0 || s.applies != nil && !s.applies(p)
	})
	if len(paths) == 0 {
		t.Fatal("the scenario applies to no path")
	}
	var shared *site
	if !s.isAlone {
		shared = r.startSite(t, s.settings)
	}

	var cells sync.WaitGroup
	defer cells.Wait()
	barriers := make([]*barrier, len(s.events))
	for i := range barriers {
		barriers[i] = newBarrier(len(paths))
		defer barriers[i].open() // The cells must end even if an event fails the test.
	}
	for _, p := range paths {
		c := &cell{run: r, name: name + "/" + p.Name, path: p, site: shared, barriers: barriers}
		cells.Go(func() {
			defer c.leave()
			t.Run(p.Name, func(t *testing.T) { c.runIn(t, s) })
		})
	}
	for i, event := range s.events {
		barriers[i].arrived.Wait()
		event(shared)
		barriers[i].open()
	}
}

// startSite waits until fewer sites run than -parallel allows, and starts a site that ends with t.
// The caller must not hold a slot, because the cells of the running sites need the slots to end.
func (r *run) startSite(t *testing.T, s settings) *site {
	r.sites <- struct{}{}
	t.Cleanup(func() { <-r.sites })
	return startSite(t, s)
}

// expectAllPatternsUsed finds the exceptions that name no check.
func (r *run) expectAllPatternsUsed(t *testing.T) {
	for _, pattern := range allPatterns() {
		if !slices.ContainsFunc(r.checks, pattern.MatchString) {
			t.Errorf("no check has a name like %s; remove the pattern", pattern)
		}
	}
}

// A barrier holds cells back until an event has happened.
type barrier struct {
	arrived sync.WaitGroup
	opened  chan struct{}
	open    func()
}

func newBarrier(cells int) *barrier {
	b := &barrier{opened: make(chan struct{})}
	b.open = sync.OnceFunc(func() { close(b.opened) })
	b.arrived.Add(cells)
	return b
}
