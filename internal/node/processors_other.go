//go:build !linux

package node

import "runtime"

// usableProcessors returns how many processors the process may keep busy.
func usableProcessors() int { return runtime.GOMAXPROCS(0) }
