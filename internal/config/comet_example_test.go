package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/config"
)

// TestCometExampleLoads loads packaging/gopush-comet.toml with the two secret files that it needs.
func TestCometExampleLoads(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var files []string
	for variable, text := range map[string]string{"GOPUSH_CLUSTER_SECRET_FILE": "the secret of a cluster", "GOPUSH_API_KEYS_FILE": "backend:the secret of a backend"} {
		file := filepath.Join(dir, variable)
		if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		files = append(files, variable+"="+file)
	}
	c, err := config.Load([]string{"--config", "../../packaging/gopush-comet.toml"}, files)
	if err != nil {
		t.Fatal(err)
	}
	if c.LegacyRPC != "on" || c.Store != "redis" || c.ClusterRegistry == "" {
		t.Errorf("legacy_rpc %q, store %q, cluster.registry %q: not what a comet needs", c.LegacyRPC, c.Store, c.ClusterRegistry)
	}
	for _, address := range append(append(c.Public, c.Admin...), c.Ops...) {
		for _, taken := range []string{":8070", ":8090", ":8091"} {
			if strings.HasSuffix(address.HostPort, taken) {
				t.Errorf("%s is a port of gopush-cluster's web and message processes", address.HostPort)
			}
		}
	}
}
