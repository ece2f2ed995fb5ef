package testkit

import "time"

// PeakProgram returns the program for StartNodeWith of a test that calls PeakHeap. The node
// collects garbage as often as in production, but stops all other work during each collection. On a
// busy machine, a concurrent collection can fall behind by any amount.
func PeakProgram() []string {
	return []string{"env", "GOGC=100", "GODEBUG=gcstoptheworld=2", BinaryPath()}
}

// PeakHeap returns the largest size that the node's heap has had, in bytes, including garbage. The
// runtime never gives back address space, so no peak is too short to be seen.
func (n *Node) PeakHeap() int {
	n.T.Helper()
	return n.memoryStat("heap_sys")
}

// AwaitQuietHeap waits until the node makes no more large allocations.
func (n *Node) AwaitQuietHeap() {
	n.T.Helper()
	const period, quietBytes = 300 * time.Millisecond, 2 << 20
	since, allocated := time.Now(), n.memoryStat("total_alloc")
	isQuiet := func() bool {
		if time.Since(since) < period {
			return false
		}
		before := allocated
		since, allocated = time.Now(), n.memoryStat("total_alloc")
		return allocated-before < quietBytes
	}
	// The node builds hundreds of large answers first, which takes long on a busy machine.
	if !PollFor(6*WaitTimeout, isQuiet) {
		n.T.Fatal("the node does not stop allocating")
	}
}

func (n *Node) memoryStat(name string) int {
	n.T.Helper()
	bytes, ok := n.Stat("memory")[name].(float64)
	if !ok {
		n.T.Fatalf("the node does not report %s", name)
	}
	return int(bytes)
}
