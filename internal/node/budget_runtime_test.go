package node

import (
	"math"
	"runtime/debug"
	"testing"
)

// This test is not parallel, because it changes the memory limit of the process.
func TestRuntimeIsLimitedToWhatTheKernelLeaves(t *testing.T) {
	const unchanged = math.MaxInt64
	for _, c := range []struct {
		name        string
		variable    string
		total       int64
		connections int
		want        int64
	}{
		{"empty node", "", 256 << 20, 0, 200 << 20},
		{"full node", "", 256 << 20, 10240, 160 << 20},
		{"tiny machine", "", 64 << 20, 1000, 48 << 20},
		{"raised max_connections", "", 5 << 30, 1 << 20, 1280 << 20},
		{"unknown memory", "", 0, 0, unchanged},
		{"operator's limit", "1GiB", 256 << 20, 0, unchanged},
		{"operator wants no limit", "off", 256 << 20, 0, unchanged},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("GOMEMLIMIT", c.variable)
			defer debug.SetMemoryLimit(debug.SetMemoryLimit(unchanged))
			available := availableMemory()

			limitRuntimeMemory(c.total, c.connections)

			if got := debug.SetMemoryLimit(-1); got != c.want {
				t.Errorf("the limit is %d MiB, want %d", got>>20, c.want>>20)
			}
			// Otherwise, a reload would lower all budgets.
			if got := availableMemory(); got != available {
				t.Errorf("the available memory has changed from %d to %d", available, got)
			}
		})
	}
}

func TestOnlySmallMachinesGetSmallWriteBuffers(t *testing.T) {
	t.Parallel()
	for totalMiB, want := range map[int64]int{0: 8 << 20, 64: 2 << 20, 256: 4 << 20, 512: 8 << 20, 65536: 8 << 20} {
		if got := storeWriteBuffer(totalMiB << 20); got != want {
			t.Errorf("with %d MiB, a write buffer has %d bytes, want %d", totalMiB, got, want)
		}
	}
}
