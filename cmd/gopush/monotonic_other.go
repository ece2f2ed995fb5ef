//go:build !linux

package main

import "time"

// monotonic returns 0. Only systemd needs the value, and it runs only on Linux.
func monotonic() time.Duration { return 0 }
