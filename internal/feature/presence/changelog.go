package presence

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// The log keeps a change for at least logRetention, unless it then exceeds maxLogBytes. A node that
// has not read a change by then asks for snapshots instead.
const (
	logRetention = 5 * time.Second
	maxLogBytes  = 8 << 20
)

// position is a place in a changeLog. The zero value belongs to no log.
type position struct {
	Epoch uint64 `json:"epoch"` // random; identifies the log
	Next  uint64 `json:"next"`  // number of the next change
}

// changeLog holds the recent joins and leaves of this node's clients, for the other nodes to read.
type changeLog struct {
	mu      sync.Mutex
	end     position
	changes []change // the most recent changes; the last one has the number end.Next-1
	bytes   int
	grown   chan struct{} // closed at the next change; nil if no reader waits

	markedAt time.Time // when trim last removed changes
	mark     uint64    // the value of end.Next at the time markedAt
}

func (cl *changeLog) add(c change) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.changes = append(cl.changes, c)
	cl.end.Next++
	cl.bytes += c.size()
	for cl.bytes > maxLogBytes {
		cl.removeOldest()
	}
	cl.wakeReaders()
}

func (cl *changeLog) removeOldest() {
	cl.bytes -= cl.changes[0].size()
	cl.changes[0] = change{}
	cl.changes = cl.changes[1:]
	if len(cl.changes) == 0 {
		cl.changes = nil
	}
}

func (cl *changeLog) wakeReaders() {
	if cl.grown != nil {
		close(cl.grown)
		cl.grown = nil
	}
}

// restart empties the log and makes all earlier positions invalid.
func (cl *changeLog) restart() {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.end.Epoch, cl.changes, cl.bytes = rand.Uint64()|1, nil, 0
	cl.wakeReaders()
}

// trim removes old changes. It must be called regularly.
func (cl *changeLog) trim(now time.Time) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if now.Sub(cl.markedAt) < logRetention {
		return
	}
	for uint64(len(cl.changes)) > cl.end.Next-cl.mark {
		cl.removeOldest()
	}
	cl.markedAt, cl.mark = now, cl.end.Next
}

// read returns the changes from the given position on, and the position after them. If the log does
// not have all of these changes, it returns none, and isComplete is false.
func (cl *changeLog) read(from position) (changes []change, end position, isComplete bool) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	count := cl.end.Next - from.Next
	if from.Epoch != cl.end.Epoch || count > uint64(len(cl.changes)) {
		return nil, cl.end, false
	}
	return slices.Clone(cl.changes[len(cl.changes)-int(count):]), cl.end, true
}

// await blocks until the log no longer ends at the given position, or until ctx ends.
func (cl *changeLog) await(ctx context.Context, at position) {
	cl.mu.Lock()
	if cl.end != at {
		cl.mu.Unlock()
		return
	}
	if cl.grown == nil {
		cl.grown = make(chan struct{})
	}
	grown := cl.grown
	cl.mu.Unlock()
	select {
	case <-grown:
	case <-ctx.Done():
	}
}
