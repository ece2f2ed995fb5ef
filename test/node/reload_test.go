package node

import (
	"crypto/tls"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// SIGHUP applies new API keys, the log level and limits, and logs the settings that need a restart.
func TestReload(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	keysFile := filepath.Join(filepath.Dir(file), "keys")
	write := func(keys string, lines ...string) {
		testkit.WriteFile(t, keysFile, []byte(keys))
		testkit.WriteFile(t, file, []byte(strings.Join(append(lines, fmt.Sprintf("api_keys_file = %q", keysFile)), "\n")))
	}
	write("first:secret-of-first\n# second:secret-of-second\n", `max_message_bytes = 50`, `max_stored_per_key = 100`, `loops = 1`)
	n := testkit.StartNode(t, "--config", file, "--min-heartbeat", "30s", "--store-timeout", testkit.WaitTimeout.String())
	expectReloaded(n, "secret-of-first", "secret-of-second", 50, "INFO", "30")
	n.PushBatch("k", 50)

	write("second:secret-of-second", `max_message_bytes = 60`, `max_stored_per_key = 5`, `log_level = "debug"`, `loops = 2`, `shutdown_timeout = "9s"`, `min_heartbeat = "1s"`)
	n.Reload(`msg="settings changed that need a restart" settings="[loops shutdown_timeout]"`)
	// The flag --min-heartbeat overrides the file.
	expectReloaded(n, "secret-of-second", "secret-of-first", 60, "DEBUG", "30")
	n.Push("k", "last", "?expire=60")
	n.ExpectInfo("k", 5, 0)
	n.AwaitLog("level=DEBUG")

	write("third:secret-of-third", `max_message_bytes = 70`, `log_level = "loud"`)
	n.Reload(`msg="configuration not reloaded; the old one stays"`)
	if output := n.Stderr.String(); !strings.Contains(output, "log_level") || strings.Contains(output, "secret-of") {
		t.Errorf("the log lacks the error, or contains a secret:\n%s", output)
	}
	// New API keys apply even if other settings are invalid.
	expectReloaded(n, "secret-of-third", "secret-of-second", 60, "DEBUG", "30")
	testkit.Eventually(t, "the status has the mistake in one line", func() bool {
		return strings.Contains(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/status"), "", "X-API-Key", "secret-of-third").Body, "1 mistake in the configuration: log_level")
	})

	write("", `max_message_bytes = 60`, `log_level = "debug"`)
	n.Reload(`msg="configuration reloaded"`)
	for status, header := range map[int][]string{200: nil, 401: {"X-API-Key", "secret-of-third"}} {
		if a := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/k"), "", header...); a.Status != status {
			t.Errorf("after the last API key was removed, a local program with %q: %d %s, want %d", header, a.Status, a.Body, status)
		}
	}
}

// A removed API key stops working immediately, even if the new configuration has errors. One such
// error is removing the last API key of a listener that is not on loopback. Connections that used
// the API key are closed, new requests with it are rejected, and /readyz and the metrics report the
// failed reload.
func TestRemovedAPIKeyStopsWorking(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, change := range map[string]string{
		"the last one":               "api_keys = []",
		"beside a mistake":           "api_keys = ['second:secret-of-second']\nlog_level = 'loud'",
		"beside a wrong certificate": "api_keys = ['second:secret-of-second']",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, "gopush.toml")
			testkit.WriteFile(t, file, []byte("api_keys = ['first:secret-of-first', 'second:secret-of-second']"))
			cert, key, _ := testkit.SelfSigned(t, dir)
			n := testkit.StartNode(t, "--config", file, "--admin", "0.0.0.0:0", "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
			admin := testkit.LoopbackAddress(t, n.Admin[1])
			if failed := n.MetricText("gopush_config_reload_failed"); failed != "0" {
				t.Errorf("gopush_config_reload_failed is %q before a reload, want 0", failed)
			}
			var subscribed []*testkit.RawConn
			for _, addr := range []string{admin, n.Admin[0]} {
				p := testkit.Dial(t, addr)
				p.Send(testkit.EncodeCommand("AUTH", "secret-of-first") + testkit.EncodeCommand("PSUBSCRIBE", "*"))
				p.Expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
				subscribed = append(subscribed, p)
			}

			if strings.Contains(name, "certificate") {
				if err := os.Truncate(key, 10); err != nil {
					t.Fatal(err)
				}
			}
			testkit.WriteFile(t, file, []byte(change))
			n.Reload(`msg="configuration not reloaded; the old one stays"`)
			for _, p := range subscribed {
				p.ExpectEnd("")
			}
			for _, addr := range []string{admin, n.Admin[0]} {
				if a := testkit.DoHTTP(t, "GET", "http://"+addr+"/v1/keys/k", "", "X-API-Key", "secret-of-first"); a.Status != 401 {
					t.Errorf("with the API key that was removed, at %s: %d %s, want 401", addr, a.Status, a.Body)
				}
			}
			if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != 200 || !strings.Contains(a.Body, "\nconfiguration: not reloaded") {
				t.Errorf("/readyz is %d %s, want 200 and that the configuration was not reloaded", a.Status, a.Body)
			}
			if failed := n.MetricText("gopush_config_reload_failed"); failed != "1" {
				t.Errorf("gopush_config_reload_failed is %q, want 1", failed)
			}

			testkit.WriteFile(t, file, []byte("api_keys = ['third:secret-of-third']"))
			testkit.SelfSigned(t, dir)
			n.Reload(`msg="configuration reloaded"`)
			if a := testkit.DoHTTP(t, "GET", "http://"+admin+"/v1/keys/k", "", "X-API-Key", "secret-of-third"); a.Status != 200 {
				t.Errorf("with a new API key: %d %s, want 200", a.Status, a.Body)
			}
			if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Body != "ok\n" {
				t.Errorf("after a good reload /readyz is %s, want ok", a.Body)
			}
		})
	}
}

// If an error in the configuration may concern the API keys themselves, no API key is removed.
func TestUnreadableAPIKeysAreKept(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	good := "api_keys = ['first:secret-of-first']"
	testkit.WriteFile(t, file, []byte(good))
	n := testkit.StartNode(t, "--config", file, "--admin", "0.0.0.0:0")
	for _, wrong := range []string{"api_key = ['first:secret-of-first']", "api_keys = ['first']", "api_keys_file = '/nowhere'", "api_keys = [", "[cluster]\n" + good} {
		testkit.WriteFile(t, file, []byte(wrong))
		n.Reload(`msg="configuration not reloaded; the old one stays"`)
		if a := testkit.DoHTTP(t, "GET", "http://"+testkit.LoopbackAddress(t, n.Admin[1])+"/v1/keys/k", "", "X-API-Key", "secret-of-first"); a.Status != 200 {
			t.Errorf("after %q was read: %d %s, want 200", wrong, a.Status, a.Body)
		}
	}
}

// Subscribers that authenticated with a removed API key are disconnected.
func TestReloadEndsConnectionsOfAPIKeys(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	testkit.WriteFile(t, keys, []byte("first:secret-of-first\nsecond:secret-of-second\n"))
	n := testkit.StartNode(t, "--api-keys-file", keys, "--admin", "0.0.0.0:0")
	subscribed := func(name, secret string) *testkit.RawConn {
		p := testkit.Dial(t, testkit.LoopbackAddress(t, n.Admin[1]))
		p.Send(testkit.EncodeCommand("AUTH", name, secret) + testkit.EncodeCommand("PSUBSCRIBE", "*"))
		p.Expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
		return p
	}
	first, second := subscribed("first", "secret-of-first"), subscribed("second", "secret-of-second")
	testkit.WriteFile(t, keys, []byte("second:secret-of-second\n"))
	n.Reload(`msg="closed connections because their API key was removed" connections=1`)
	first.ExpectEnd("")
	n.Push("k", "x", "?expire=0")
	second.Expect("*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$1\r\nk\r\n$1\r\nx\r\n")
}

// expectReloaded checks the API keys, the limits and the log level that are in effect.
func expectReloaded(n *testkit.Node, good, bad string, maxMessage int, level, heartbeat string) {
	n.T.Helper()
	for status, secret := range map[int]string{200: good, 401: bad} {
		if a := testkit.DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/k"), "", "X-API-Key", secret); a.Status != status {
			n.T.Errorf("with %s: %d %s, want %d", secret, a.Status, a.Body, status)
		}
	}
	for size, status := range map[int]int{maxMessage: 200, maxMessage + 1: 413} {
		if a := testkit.DoHTTP(n.T, "POST", n.AdminURL("/v1/push/other?expire=0"), strings.Repeat("x", size)); a.Status != status {
			n.T.Errorf("a message of %d bytes: %d %s, want %d", size, a.Status, a.Body, status)
		}
	}
	if a := testkit.DoHTTP(n.T, "GET", n.OpsURL("/loglevel"), ""); a.Body != `{"level":"`+level+`"}` {
		n.T.Errorf("/loglevel is %s, want %s", a.Body, level)
	}
	p := testkit.Dial(n.T, n.Public[0])
	p.Send(testkit.EncodeCommand("sub", "k", "29"))
	p.ExpectEnd("-p\r\n")
	p = testkit.Dial(n.T, n.Public[0])
	p.Send(testkit.EncodeCommand("sub", "k", heartbeat))
	p.Expect("+h\r\n")
	p.Close()
	testkit.Eventually(n.T, "the subscriber has disconnected", func() bool { return n.MetricValue("gopush_keys_subscribed") == 0 })
}

// SIGHUP reloads the certificates. New connections see the new certificate, and open connections
// stay. Invalid files change nothing.
func TestReloadCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, first := testkit.SelfSigned(t, dir)
	n := testkit.StartNode(t, "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
	old := n.SubscribeTLS(first)

	_, _, second := testkit.SelfSigned(t, dir)
	n.Reload(`msg="configuration reloaded"`)
	fresh := n.SubscribeTLS(second)
	if _, err := tls.Dial("tcp", n.Public[1], &tls.Config{RootCAs: first}); err == nil {
		t.Error("the old certificate is still sent")
	}
	if err := os.Truncate(key, 10); err != nil {
		t.Fatal(err)
	}
	n.Reload(`msg="configuration not reloaded; the old one stays"`)
	again := n.SubscribeTLS(second)

	n.Push("k", "1", "?expire=0")
	for _, p := range []*testkit.RawConn{old, fresh, again} {
		p.ReadMessage()
	}
}

// The node reads changed certificate files without a reload. If they are invalid, operators see
// that before the current certificate expires.
func TestFailedCertificateRenewalIsReported(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	cert, key, first := testkit.SelfSignedUntil(t, time.Now().Add(10*time.Minute), dir)
	n := testkit.StartNode(t, "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
	if err := os.Truncate(key, 10); err != nil {
		t.Fatal(err)
	}
	n.ExpectProblems("reload_failed", "certificate_expires")
	if a := testkit.DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != 200 || !strings.Contains(a.Body, "\nconfiguration: not reloaded; the old one stays: certificate of public ") {
		t.Errorf("/readyz is %d %s, want 200 and the cause", a.Status, a.Body)
	}
	n.SubscribeTLS(first)
	testkit.SelfSigned(t, dir)
	n.ExpectProblems() // The new certificate expires in an hour, but that is half of its lifetime.
}
