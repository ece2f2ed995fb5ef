package testkit

import (
	"context"
	"testing"
	"time"
)

// WaitTimeout is the timeout for waits in these tests. It is long enough for a busy machine. The
// tests do not use it to judge speed.
const WaitTimeout = 20 * time.Second

// Eventually waits until ok returns true, and fails the test if that takes longer than WaitTimeout.
func Eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !Poll(ok) {
		t.Fatalf("not within %v: %s", WaitTimeout, what)
	}
}

// Poll calls ok until it returns true or WaitTimeout has passed, and reports whether it returned
// true. The pause between calls grows, because most calls make HTTP requests and would take
// processor time from the operation that the test is waiting for.
func Poll(ok func() bool) bool { return PollFor(WaitTimeout, ok) }

// PollFor is like Poll, but waits for the given time instead of WaitTimeout.
func PollFor(timeout time.Duration, ok func() bool) bool {
	pause := 4 * time.Millisecond
	for began := time.Now(); !ok(); time.Sleep(pause) {
		waited := time.Since(began)
		if waited > timeout {
			return false
		}
		pause = min(pause*5/4, max(50*time.Millisecond, waited/25))
	}
	return true
}

// TimeoutContext returns a context that times out after WaitTimeout.
func TimeoutContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), WaitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// WaitOut waits for d. Tests use it to give two events different timestamps, because a node records
// the events of connections with a resolution of one millisecond.
func WaitOut(t *testing.T, d time.Duration) {
	t.Helper()
	end := time.Now().Add(d)
	Eventually(t, d.String()+" have gone by", func() bool { return time.Now().After(end) })
}
