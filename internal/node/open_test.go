package node

import (
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/config"
	"gopush/internal/testkit/testenv"
)

// Certificates are read after all three phases, so every part is open when that step fails.
//
// The test is not parallel, because a process that another test forks would hold copies of the
// listeners until it executes its program.
func TestFailedOpenReleasesItsAddressesAndData(t *testing.T) {
	flags := []string{"--data=" + t.TempDir(), "--store-timeout=1m"}
	for _, listener := range []string{"--public=", "--admin=", "--ops="} {
		flags = append(flags, listener+testenv.FreeAddress(t))
	}
	cfg, err := config.Load(flags, nil)
	if err != nil {
		t.Fatal(err)
	}
	open := func() (*Node, error) {
		return Program{}.Open(t.Context(), cfg, slog.New(slog.DiscardHandler), new(slog.LevelVar))
	}

	plain := cfg.Admin[0]
	missing := filepath.Join(t.TempDir(), "missing.pem")
	cfg.Admin[0].TLSCert, cfg.Admin[0].TLSKey = missing, missing
	if _, err := open(); err == nil || !strings.Contains(err.Error(), "missing.pem") {
		t.Fatalf("Open without its certificate: %v, want an error that names the file", err)
	}

	cfg.Admin[0] = plain
	n, err := open()
	if err != nil {
		t.Fatalf("Open after a failed Open: %v", err)
	}
	n.closeAfterFailedOpen()
}
