//go:build !linux

package poll

import (
	"errors"
	"syscall"
	"time"
)

// LimitUnsent does nothing: only on Linux is the kernel's memory for unsent bytes limited.
func LimitUnsent(_, _ string, _ syscall.RawConn) error { return nil }

// OutputMemory returns 0, because the amount is not known.
func OutputMemory(int32) int64 { return 0 }

// CheckOutputMemory returns an error, because OutputMemory always returns 0.
func CheckOutputMemory() error { return errors.ErrUnsupported }

// ProgressOf returns an unknown progress.
func ProgressOf(int32) Progress { return Progress{} }

// DiscardAfter does nothing.
func DiscardAfter(int32, time.Duration) {}
