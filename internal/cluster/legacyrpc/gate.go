package legacyrpc

import "sync"

// gate limits the number of calls in progress on a connection, and the total size of their
// requests. The total is not reduced when a call ends, but reset when no call is in progress. This
// avoids tracking the size of each call.
type gate struct {
	mu    sync.Mutex
	left  sync.Cond // signalled when a call ends
	calls int
	bytes int
}

func newGate() *gate {
	g := new(gate)
	g.left.L = &g.mu
	return g
}

// enter waits until one more call may be read.
func (g *gate) enter() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.calls >= maxCalls || g.calls > 0 && g.bytes >= maxUnderWay {
		g.left.Wait()
	}
	if g.calls == 0 {
		g.bytes = 0
	}
	g.calls++
}

// add counts request bytes of a call in progress.
func (g *gate) add(bytes int) {
	g.mu.Lock()
	g.bytes += bytes
	g.mu.Unlock()
}

func (g *gate) leave() {
	g.mu.Lock()
	g.calls--
	g.mu.Unlock()
	g.left.Signal()
}
