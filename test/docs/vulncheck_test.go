package docs

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A script takes the place of govulncheck here, so that the test need not compile it.
func TestVulncheckPassesOnlyIfAllIsChecked(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "npm")
	const advisories = `{"esbuild": [{"id": 1, "title": "Test", "severity": "low", "vulnerable_versions": "*"}]}`
	for _, c := range []struct {
		scannerExit                 int
		advisories, wantGo, wantNPM string
	}{
		{0, "{}", "ok", "ok"},
		{3, advisories, "vulnerable", "vulnerable"},
		{1, "{}", "not checked", "ok"},
		{0, "", "ok", "not checked"},
	} {
		scanner := filepath.Join(t.TempDir(), "govulncheck")
		testkit.WriteScript(t, scanner, fmt.Sprintf("#!/bin/sh\nexit %d\n", c.scannerExit))
		expectVulncheck(t, vulncheckCommand(t, "GOVULNCHECK="+scanner, c.advisories), c.wantGo, c.wantNPM)
	}
}

func TestVulncheckWithLocalDatabase(t *testing.T) {
	t.Parallel()
	testenv.Repetition(t)
	testenv.Program(t, "npm")
	unreachable := httptest.NewServer(http.NotFoundHandler())
	defer unreachable.Close()
	for want, database := range map[string]string{
		"ok":          writeAdvisory(t, "1.20.0"),
		"vulnerable":  writeAdvisory(t, "1.999.0"),
		"not checked": unreachable.URL,
	} {
		expectVulncheck(t, vulncheckCommand(t, "VULNDB="+database, "{}"), want, "ok")
	}
}

// writeAdvisory returns the URL of a database with one advisory for net/http, which the given
// version of Go has fixed.
func writeAdvisory(t *testing.T, fixed string) string {
	dir := t.TempDir()
	testkit.WriteFile(t, filepath.Join(dir, "GO-0000-0001.json"), fmt.Appendf(nil, `{
		"id": "GO-0000-0001",
		"database_specific": {},
		"affected": [{
			"package": {"name": "stdlib", "ecosystem": "Go"},
			"ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}, {"fixed": %q}]}],
			"ecosystem_specific": {"imports": [{"path": "net/http"}]}
		}]
	}`, fixed))
	return "file://" + dir
}

// vulncheckCommand returns "make vulncheck" with a variable, and with a local npm registry that has
// the given advisories. If they are "", the registry answers with an error.
func vulncheckCommand(t *testing.T, variable, advisories string) *exec.Cmd {
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if advisories == "" || !strings.HasSuffix(r.URL.Path, "/advisories/bulk") {
			http.NotFound(w, r)
			return
		}
		io.WriteString(w, advisories)
	}))
	t.Cleanup(registry.Close)
	cmd := exec.Command(testenv.Program(t, "make"), "-C", "../..", "vulncheck", variable)
	for _, inherited := range os.Environ() {
		if !strings.HasPrefix(strings.ToLower(inherited), "npm_config_") {
			cmd.Env = append(cmd.Env, inherited)
		}
	}
	cmd.Env = append(cmd.Env, "MAKEFLAGS=", "npm_config_registry="+registry.URL, "npm_config_noproxy=127.0.0.1",
		"npm_config_cache="+t.TempDir(), "npm_config_update_notifier=false",
		// These settings of a developer must not hide an advisory.
		"npm_config_offline=true", "npm_config_omit=dev", "npm_config_audit_level=critical")
	return cmd
}

func expectVulncheck(t *testing.T, cmd *exec.Cmd, wantGo, wantNPM string) {
	t.Helper()
	want := fmt.Sprintf(`
Go for linux: %[1]s
Go for darwin: %[1]s
Go for windows: %[1]s
npm in sdk/js: %[2]s
npm in examples: %[2]s
`, wantGo, wantNPM)
	wantSuccess := wantGo == "ok" && wantNPM == "ok"
	output, err := cmd.CombinedOutput()
	if (err == nil) != wantSuccess || !strings.Contains(string(output), want) {
		t.Errorf("%v: %v\n%s\nwant success = %t, and%s", cmd, err, output, wantSuccess, want)
	}
}
