package node

import (
	"math"
	"os"
	"runtime/debug"
)

// Go's runtime does not know the size of its machine or container, and lets the heap grow to twice
// its live size even if the kernel then kills the process. So the node gives the runtime a soft
// limit. That limit costs nothing until the heap comes near it.

const (
	// socketMemory is the bytes that the kernel needs for an idle socket.
	socketMemory = 4 << 10
	// codeMemory is the room for the program's busy code and the store's newest files. Without it,
	// the kernel would keep reading them from the disk.
	codeMemory = 24 << 20
	// Below minRuntimeMemory, or 1/minRuntimeDivisor of all memory, a limit would only keep the
	// garbage collector running.
	minRuntimeMemory, minRuntimeDivisor = 48 << 20, 4
)

// hasOperatorLimit reports whether GOMEMLIMIT is set. The value "off" counts too.
func hasOperatorLimit() bool { return os.Getenv("GOMEMLIMIT") != "" }

// operatorMemoryLimit returns the bytes of GOMEMLIMIT, or math.MaxInt64 if it sets no limit.
func operatorMemoryLimit() int64 {
	if !hasOperatorLimit() {
		return math.MaxInt64
	}
	return debug.SetMemoryLimit(-1)
}

// limitRuntimeMemory limits the runtime to what the kernel leaves of the total memory, which is 0
// if it is unknown. GOMEMLIMIT takes precedence.
func limitRuntimeMemory(total int64, connections int) {
	if total == 0 || hasOperatorLimit() {
		return
	}

	sockets := total/socketMemoryDivisor + int64(connections)*socketMemory
	debug.SetMemoryLimit(max(total-codeMemory-sockets, minRuntimeMemory, total/minRuntimeDivisor))
}
