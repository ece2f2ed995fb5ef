//go:build linux

package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// unitRow names the row that precedes all loads, and with which the other rows are compared.
const unitRow = "plain stored push"

// A sample holds the counters of a rig at one moment.
type sample struct {
	at                            time.Time
	nodes, store                  time.Duration
	trips, bytes, calls, failures int64
}

func (r *rig) sample() sample {
	s := sample{at: time.Now(), store: r.cpuTime(r.store.pid), calls: r.calls.Load(), failures: r.failures.Load()}
	for _, n := range r.cluster {
		s.nodes += r.cpuTime(n.pid)
	}
	var err error
	s.trips, s.bytes, err = r.store.tap.read()
	r.check(err)
	return s
}

// measureUnit prints the headings, and measures a push without TLS and options to an admin
// listener.
func (r *rig) measureUnit() {
	const pushes, keys = 3000, 500
	fmt.Printf("%-34s %8s %8s %7s %6s %7s %5s %6s %7s\n", "", "node µs", "store µs", "pushes", "trips", "kB", "calls", "failed", "seconds")
	push := func(i int) { r.postAdmin(fmt.Sprint("/v1/push/plain", i%keys), payload) }
	r.each(2*keys, push)
	before := r.sample()
	r.each(pushes, push)
	r.unit = r.printRow(unitRow, pushes, before)
}

// measure runs a function that makes n operations, and prints their row if it is selected.
func (r *rig) measure(name string, n int, do func()) {
	if !r.rows.MatchString(name) {
		do()
		return
	}
	defer r.startProfile(r.cluster[0], name)()
	before := r.sample()
	do()
	r.printRow(name, n, before)
}

// startProfile begins a CPU profile if the flag -profiles is set. The result waits for its end.
func (r *rig) startProfile(n *node, name string) (wait func()) {
	var profile sync.WaitGroup
	if r.profiles != "" && n != nil {
		file := filepath.Join(r.profiles, r.store.name+"-"+r.prefix+strings.ReplaceAll(name, " ", "-")+".pprof")
		profile.Go(func() { r.check(os.WriteFile(file, []byte(r.getOpsOf(n, "/debug/pprof/profile?seconds=4")), 0o644)) })
	}
	return profile.Wait
}

// measureEach is like measure, but calls do for each of the n operations, and only if the row is
// selected. Later rows must therefore not depend on these operations.
func (r *rig) measureEach(name string, n int, do func(i int)) {
	if r.rows.MatchString(name) {
		r.measure(name, n, func() { r.each(n, do) })
	}
}

// printRow prints the costs of the n operations since a sample, and returns the CPU time of one.
func (r *rig) printRow(name string, n int, before sample) time.Duration {
	after := r.sample()
	nodes := (after.nodes - before.nodes) / time.Duration(n)
	store := (after.store - before.store) / time.Duration(n)
	each := func(total int64) float64 { return float64(total) / float64(n) }
	if r.err() == nil {
		fmt.Printf("%-34s %8d %8d %7.1f %6.1f %7.1f %5.1f %6d %7.2f\n", name, nodes.Microseconds(), store.Microseconds(),
			float64(nodes+store)/float64(cmp.Or(r.unit, nodes+store)), each(after.trips-before.trips), each(after.bytes-before.bytes)/1000,
			each(after.calls-before.calls), after.failures-before.failures, after.at.Sub(before.at).Seconds())
	}
	if r.costs != nil {
		// A table has no column for failures, and its figure would include the retries.
		if failed := after.failures - before.failures; failed > 0 {
			r.fail(fmt.Errorf("%d calls failed in the row %q, so its cost is not published", failed, name))
		}
		r.costs.add(r.store.name, measurement{r.load, name}, nodes, store)
	}
	return nodes + store
}

// note prints a result that is not a row.
func (r *rig) note(format string, args ...any) {
	if r.err() == nil {
		fmt.Printf("  "+format+"\n", args...)
	}
}
