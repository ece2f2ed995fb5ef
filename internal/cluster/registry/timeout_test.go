package registry_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster/registry"
)

// The granted timeout replaces the requested one, and is logged once.
func TestGrantedTimeoutReplacesRequested(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	timeout := registry.NewTimeout(time.Second, slog.New(slog.NewTextHandler(&log, nil)))
	if got := timeout.Get(); got != time.Second {
		t.Errorf("before anything is granted: %v, want 1s", got)
	}
	for range 2 {
		timeout.SetGranted(4 * time.Second)
		timeout.SetGranted(0) // a server that has ended the session sends 0, which must be ignored
	}
	if got := timeout.Get(); got != 4*time.Second {
		t.Errorf("after 4s were granted: %v", got)
	}
	if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "level=WARN") || !strings.Contains(text, "timeout=4s asked=1s") {
		t.Errorf("logged:\n%s\nwant one warning with both", text)
	}
}

func TestRequestedTimeoutIsGrantedWithoutWarning(t *testing.T) {
	t.Parallel()
	var log bytes.Buffer
	registry.NewTimeout(time.Second, slog.New(slog.NewTextHandler(&log, nil))).SetGranted(time.Second)
	if !strings.Contains(log.String(), "level=INFO") {
		t.Errorf("logged %q, want the level INFO", log.String())
	}
}
