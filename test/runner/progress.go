package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// progressInterval is the time after which the runner explains why it prints no results.
const progressInterval = 15 * time.Second

// showProgress prints what "go test" is doing after each interval in which no package has ended.
// The argument is the number of all packages. The caller must call stop.
func (r *report) showProgress(total int) (stop func()) {
	stopped := make(chan struct{})
	go func() {
		ticks := time.Tick(progressInterval)
		ended := 0
		for {
			select {
			case <-ticks:
				ended = r.printProgress(ended, total)
			case <-stopped:
				return
			}
		}
	}()
	return func() { stopped <- struct{}{} }
}

// printProgress returns the number of packages that have ended. It prints a line if that number is
// still the same as before.
func (r *report) printProgress(before, total int) (ended int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ended = len(r.times.packages)
	if ended != before {
		return ended
	}
	activity := "Compiling the tests and their libraries"
	if len(r.running) > 0 {
		activity = "Testing " + strings.Join(slices.Sorted(maps.Keys(r.running)), ", ")
	}
	fmt.Fprintf(r.w, "%s (%d of %d packages are done).\n", activity, ended, total)
	return ended
}
