package node

import (
	"runtime/debug"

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
// is a share of the lowest of the machine's memory, the cgroup limit and GOMEMLIMIT.
func maxMemory(cfg *config.Config) int64 {
	if cfg.MaxMemoryBytes > 0 {
		return int64(cfg.MaxMemoryBytes)
	}
	available := machineMemory()
	if available <= 0 {
		available = assumedMemory
	}
	return max(min(available, debug.SetMemoryLimit(-1))/memoryDivisor, minMemoryBudget)
}

// minMemoryBudget is the lower bound of the default memory budget.
const minMemoryBudget = 16 << 20
