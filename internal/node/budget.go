package node

import (
	"runtime/debug"
	"slices"

	"gopush/internal/config"
)

// By default, connections may use 1/memoryDivisor of the available memory. The share is small
// because memory that the garbage collector has not freed yet can double the actual use.
const memoryDivisor = 4

// HTTP request bodies have an additional budget of 1/bodiesShare of the memory for connections.
const bodiesShare = 4

// assumedMemory is the memory size that is assumed if the actual size cannot be determined.
const assumedMemory = 4 << 30

// maxMemory returns the memory budget for all connections, in bytes. Unless cfg sets it, the budget
// is a share of the available memory.
func maxMemory(cfg *config.Config) int64 {
	if cfg.MaxMemoryBytes > 0 {
		return int64(cfg.MaxMemoryBytes)
	}
	return max(availableMemory()/memoryDivisor, minMemoryBudget)
}

// availableMemory returns the lowest of the machine's memory, the cgroup limit and GOMEMLIMIT.
func availableMemory() int64 {
	available := machineMemory()
	if available <= 0 {
		available = assumedMemory
	}
	return min(available, debug.SetMemoryLimit(-1))
}

// minMemoryBudget is the lower bound of the default memory budget.
const minMemoryBudget = 16 << 20

// These are the approximate bytes of an idle connection, including the kernel's 4 KB for the
// socket. They do not count towards max_memory_bytes.
const (
	idleConnMemory    = 5 << 10
	idleTLSConnMemory = 12 << 10
)

// affordableConnections returns how many idle connections fit into half of the available memory.
// Their buffers may need the other half; see memoryDivisor.
func affordableConnections(cfg *config.Config) int {
	each := int64(idleConnMemory)
	if slices.ContainsFunc(cfg.Public, config.Address.TLS) {
		each = idleTLSConnMemory
	}
	return int(availableMemory() / 2 / each)
}
