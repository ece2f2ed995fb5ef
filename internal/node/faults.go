//go:build !proof

package node

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// faults injects disk and clock faults for tests. This version injects none; the real one needs the
// build tag "proof" (see package fault).
type faults struct{}

func openFaults(*slog.Logger) (faults, error) { return faults{}, nil }

// disk returns the file system for the embedded store. Nil selects the local disk.
func (faults) disk() vfs.FS { return nil }

// now returns the clock for message IDs and expiry times.
func (faults) now() func() time.Time { return time.Now }

func (faults) close() error { return nil }
