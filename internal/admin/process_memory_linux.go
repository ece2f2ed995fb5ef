package admin

import (
	"fmt"
	"os"
)

// processMemory returns the resident memory of the process in bytes, or 0 if it is unknown.
func processMemory() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(text), &size, &resident); err != nil {
		return 0
	}
	return resident * int64(os.Getpagesize())
}
