//go:build !linux

package admin

import "runtime/metrics"

// processMemory returns the memory that the Go runtime holds, in bytes.
func processMemory() int64 {
	read := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(read)
	return int64(read[0].Value.Uint64() - read[1].Value.Uint64())
}
