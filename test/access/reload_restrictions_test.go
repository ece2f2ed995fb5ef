package access

import (
	"path/filepath"
	"testing"

	"gopush/internal/testkit"
)

// The file has no error, so the status must not send the operator to look for one.
func TestPendingRestrictionAlertsAndAsksOnlyForRestart(t *testing.T) {
	t.Parallel()
	const failed = "gopush_config_reload_failed"
	file := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, file, nil)
	n := testkit.StartNode(t, "--store=memory", "--config", file)

	testkit.WriteFile(t, file, []byte(`console = "off"`))
	n.Reload("until you restart the node")
	n.ExpectProblems("restart_needed")
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Body != "ok\n" {
		t.Errorf("/readyz says %q, want no error", a.Body)
	}
	if got := n.MetricText(failed); got != "1" {
		t.Errorf("%s is %s, want 1", failed, got)
	}

	testkit.WriteFile(t, file, nil)
	n.Reload(`msg="configuration reloaded"`)
	testkit.Eventually(t, "the alert ends", func() bool { return n.MetricText(failed) == "0" })
}

// Each reload removes the protection of a key, and adds a restriction that needs a restart.
func TestReloadWithPendingRestrictionOpensNoKeys(t *testing.T) {
	t.Parallel()
	// Each pair has a line of the first file, and a stricter one.
	settings := [][2]string{
		{``, `auth = "token"`},
		{``, `public_protocols = "centrifuge"`},
		{``, `tls_min_version = "1.3"`},
		{``, `console = "off"`},
		{``, `allowed_origins = ["https://app.example"]`},
		{``, `webpush.services = ["push.example"]`},
		{`public_console = true`, ``},
		{`public_api = true`, ``},
		{`legacy_history = "open"`, ``},
		{`legacy_rpc = "on"`, ``},
		{`allowed_hosts = ["push.example"]`, ``},
		{`admin_origins = ["https://admin.example"]`, ``},
		{`trusted_networks = ["10.0.0.0/8"]`, ``},
	}
	file := filepath.Join(t.TempDir(), "gopush.toml")
	write := func(text string, restricted int) {
		for i, lines := range settings {
			if i == restricted {
				text += "\n" + lines[1]
			} else {
				text += "\n" + lines[0]
			}
		}
		testkit.WriteFile(t, file, []byte(text))
	}

	for _, protection := range []string{`namespace = [{prefix = "k", subscribe = "users"}]`, `rules = ["k=subscribe:nobody"]`} {
		write(protection, -1)
		n := testkit.StartNode(t, "--store=memory", "--config", file, "--public-without-auth",
			"--jwt.hmac-secret", testkit.JWTSecret, "--api-keys=web:0123456789abcdef0123456789abcdef")
		for i, lines := range settings {
			write("", i)
			n.Reload("until you restart the node")
			if got := testkit.ConnectRawCentrifuge(t, n, "").AllowedCommands("k", ""); got != "" {
				t.Fatalf("after the change %q has replaced %s, an anonymous client may %s", lines, protection, got)
			}
		}
	}
}
