// Package simulation_test runs the features of the leader on three nodes, in simulated time and
// under random faults, and then checks what the manual promises.
//
//	workload ──> three processes ── calls ──> each other, the store, the receivers
//	faults ────> crashes, drains, stalls, new leaders, and calls that are lost or late
//	checks <──── what the workload, the store and the receivers have done
//
// A process has the real hub, events log, keeper, occupancy, webhook, wake-ups, notifications of
// browsers and phones, schedules, streams, positions and users. The members of the cluster, its
// links and the clients are simulated. The outbox is left out, because it needs PostgreSQL.
//
// To run many seeds:
//
//	go test ./internal/feature/simulation -seeds 5000
//
// A seed determines the workload, the faults and the fate of each call. It does not determine the
// order of goroutines that run at the same instant, or the random pauses of the product. So a seed
// that has failed may need several runs to fail again.
package simulation_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/store/memory"
	"gopush/internal/testkit/testenv"
)

var (
	seeds       = flag.Int("seeds", 16, "the number of seeds to run, beginning with RAPID_SEED")
	tracesCalls = flag.Bool("calls", false, "add all calls to the trace of a seed that fails")
)

// The settings of the nodes are short, because idle simulated time costs CPU time, too.
const (
	storeTimeout = time.Second
	grace        = 2 * time.Second
	wakeAfter    = 2 * time.Second
)

const (
	// busyTime is how long the workload and new faults go on.
	busyTime = 12 * time.Second
	// After the last fault, the nodes have recoveryTime to keep all promises. That is enough for
	// the longest backoff, but not for the regular sweep of package occupancy, which would hide
	// faults.
	recoveryTime = 3 * time.Minute
	// quietTime is how long the promises must then stay kept.
	quietTime = 2*grace + time.Second
)

func TestLeaderKeepsItsPromisesUnderFaults(t *testing.T) {
	first := testenv.Seed(t)
	for i := range testenv.Seeds(*seeds) {
		t.Run(fmt.Sprint("seed=", first+i), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { simulate(t, first+i) })
		})
	}
}

func simulate(t *testing.T, seed uint64) {
	w := newWorld(t, seed)
	defer w.stop()
	for _, name := range nodeNames {
		w.start(name)
	}
	w.registerMembers()
	var busy sync.WaitGroup
	busy.Go(w.runWorkload)
	busy.Go(w.runFaults)
	busy.Wait()
	if r := w.newRandom("outage"); r.IntN(2) == 0 {
		w.pushDuringOutage(r)
	}
	w.logf("the faults have ended")
	for end := time.Now().Add(recoveryTime); time.Now().Before(end) && !w.isSettled(); {
		time.Sleep(grace)
	}
	if broken := w.check(); len(broken) > 0 {
		w.mu.Lock()
		defer w.mu.Unlock()
		t.Errorf("seed %d has broken promises:\n%s\n\ntrace:\n%s\n\nto repeat:\nRAPID_SEED=%[1]d go test ./internal/feature/simulation -seeds 1 -count 50 -failfast -calls",
			seed, strings.Join(broken, "\n"), strings.Join(w.trace, "\n"))
	}
}

// isSettled reports whether all promises are kept now, and still are after quietTime.
func (w *world) isSettled() bool {
	if len(w.check()) > 0 {
		return false
	}
	time.Sleep(quietTime)
	return len(w.check()) == 0
}

// world holds everything that outlives a process.
type world struct {
	t       *testing.T
	seed    uint64
	began   time.Time
	store   *memory.Store
	browser *browser
	ttl     time.Duration  // of notifications
	running sync.WaitGroup // the processes, and the calls that are on their way

	mu        sync.Mutex          // guards the following fields, and some of each process
	processes map[string]*process // those that run, by name
	ring      ring                // the true members
	lossRates map[link]float64    // the share of the calls that have a fault
	history   history
	trace     []string

	isServiceDown bool // the push service refuses all requests
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, seed: seed, ttl: keep, browser: newBrowser(t), processes: map[string]*process{}, lossRates: map[link]float64{}}
	w.history.reminded = map[string][]time.Time{}
	// The numbers of occupancy's events depend on the period of ten minutes. Begin shortly before
	// its end.
	time.Sleep(10*time.Minute - upTo(w.newRandom("start"), 3*busyTime))
	w.began, w.store = time.Now(), memory.New(memory.Config{})
	return w
}

func (w *world) stop() {
	for _, name := range nodeNames {
		w.process(name).kill()
	}
	w.running.Wait()
	w.store.Close()
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// logf adds a line to the trace. The caller must not hold w.mu.
func (w *world) logf(format string, args ...any) {
	line := fmt.Sprintf("%8.3f ", time.Since(w.began).Seconds()) + fmt.Sprintf(format, args...)
	w.locked(func() { w.trace = append(w.trace, line) })
}

// newRandom returns random numbers that depend only on the seed, the time and the given labels. One
// shared sequence would depend on the order of the goroutines.
func (w *world) newRandom(labels ...string) *rand.Rand {
	hash := uint64(time.Now().UnixNano())
	for _, label := range labels {
		for i := range len(label) {
			hash = (hash ^ uint64(label[i])) * 1099511628211 // FNV-1a
		}
	}
	return rand.New(rand.NewPCG(w.seed*0x9e3779b97f4a7c15, hash))
}

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

func pick[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

// repeat calls action at random intervals until busyTime has passed, and waits for all calls. Each
// call runs in its own goroutine.
func (w *world) repeat(label string, meanInterval time.Duration, action func(*rand.Rand)) {
	var calls sync.WaitGroup
	for r, end := w.newRandom(label), time.Now().Add(busyTime); time.Now().Before(end); time.Sleep(upTo(r, 2*meanInterval)) {
		own := rand.New(rand.NewPCG(r.Uint64(), r.Uint64()))
		calls.Go(func() { action(own) })
	}
	calls.Wait()
}
