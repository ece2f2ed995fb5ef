//go:build !linux

package node

// machineMemory returns 0, because the size of the memory is not known on this system.
func machineMemory() int64 { return 0 }
