package test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// reload sends SIGHUP to n and waits until it logs want.
func (n *node) reload(want string) {
	n.t.Helper()
	before := len(n.stderr.String())
	if err := n.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		n.t.Fatal(err)
	}
	eventually(n.t, fmt.Sprintf("%q after SIGHUP", want), func() bool {
		return strings.Contains(n.stderr.String()[before:], want)
	})
}

// SIGHUP applies new API keys, the log level and limits, and logs the settings that need a restart.
func TestReload(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	keysFile := filepath.Join(filepath.Dir(file), "keys")
	write := func(keys string, lines ...string) {
		writeFile(t, keysFile, []byte(keys))
		writeFile(t, file, []byte(strings.Join(append(lines, fmt.Sprintf("api_keys_file = %q", keysFile)), "\n")))
	}
	write("first:secret-of-first\n# second:secret-of-second\n", `max_message_bytes = 50`, `max_stored_per_key = 100`, `loops = 1`)
	n := startNode(t, "--config", file, "--min-heartbeat", "30s")
	expectReloaded(n, "secret-of-first", "secret-of-second", 50, "INFO", "30")
	n.pushBatch("k", 50)

	write("second:secret-of-second", `max_message_bytes = 60`, `max_stored_per_key = 5`, `log_level = "debug"`, `loops = 2`, `store_timeout = "9s"`, `min_heartbeat = "1s"`)
	n.reload(`msg="settings changed that need a restart" settings="[loops store_timeout]"`)
	// The flag --min-heartbeat overrides the file.
	expectReloaded(n, "secret-of-second", "secret-of-first", 60, "DEBUG", "30")
	n.push("k", "last", "?expire=60")
	n.expectInfo("k", 5, 0)
	if output := n.stderr.String(); !strings.Contains(output, "level=DEBUG") {
		t.Errorf("nothing is logged at the new level:\n%s", output)
	}

	write("third:secret-of-third", `max_message_bytes = 70`, `log_level = "loud"`)
	n.reload(`msg="configuration not reloaded; the old one stays"`)
	if output := n.stderr.String(); !strings.Contains(output, "log_level") || strings.Contains(output, "secret-of") {
		t.Errorf("the mistake is not told, or a secret is:\n%s", output)
	}
	// New API keys apply even if other settings are invalid.
	expectReloaded(n, "secret-of-third", "secret-of-second", 60, "DEBUG", "30")
	eventually(t, "the status has the mistake in one line", func() bool {
		return strings.Contains(doHTTP(t, "GET", n.adminURL("/v1/status"), "", "X-API-Key", "secret-of-third").body, "1 mistake in the configuration: log_level")
	})

	write("", `max_message_bytes = 60`, `log_level = "debug"`)
	n.reload(`msg="configuration reloaded"`)
	for status, header := range map[int][]string{200: nil, 401: {"X-API-Key", "secret-of-third"}} {
		if a := doHTTP(t, "GET", n.adminURL("/v1/keys/k"), "", header...); a.status != status {
			t.Errorf("after the last API key was removed, a local program with %q: %d %s, want %d", header, a.status, a.body, status)
		}
	}
}

// A removed API key stops working immediately, even if the new configuration has errors. Removing
// the last API key of a listener that is not on loopback is such an error. Connections that used
// the key are closed, new requests with it are rejected, and /readyz and the metrics report the
// failed reload.
func TestRemovedAPIKeyStopsWorking(t *testing.T) {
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
			writeFile(t, file, []byte("api_keys = ['first:secret-of-first', 'second:secret-of-second']"))
			cert, key, _ := selfSigned(t, dir)
			n := startNode(t, "--config", file, "--admin", "0.0.0.0:0", "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
			admin := loopbackAddress(t, n.admin[1])
			if failed := n.metricText("gopush_config_reload_failed"); failed != "0" {
				t.Errorf("gopush_config_reload_failed is %q before a reload, want 0", failed)
			}
			var subscribed []*rawConn
			for _, addr := range []string{admin, n.admin[0]} {
				p := dial(t, addr)
				p.send(encodeCommand("AUTH", "secret-of-first") + encodeCommand("PSUBSCRIBE", "*"))
				p.expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
				subscribed = append(subscribed, p)
			}

			if strings.Contains(name, "certificate") {
				if err := os.Truncate(key, 10); err != nil {
					t.Fatal(err)
				}
			}
			writeFile(t, file, []byte(change))
			n.reload(`msg="configuration not reloaded; the old one stays"`)
			for _, p := range subscribed {
				p.expectEnd("")
			}
			for _, addr := range []string{admin, n.admin[0]} {
				if a := doHTTP(t, "GET", "http://"+addr+"/v1/keys/k", "", "X-API-Key", "secret-of-first"); a.status != 401 {
					t.Errorf("with the API key that was removed, at %s: %d %s, want 401", addr, a.status, a.body)
				}
			}
			if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.status != 200 || !strings.Contains(a.body, "\nconfiguration: not reloaded") {
				t.Errorf("/readyz is %d %s, want 200 and that the configuration was not reloaded", a.status, a.body)
			}
			if failed := n.metricText("gopush_config_reload_failed"); failed != "1" {
				t.Errorf("gopush_config_reload_failed is %q, want 1", failed)
			}

			writeFile(t, file, []byte("api_keys = ['third:secret-of-third']"))
			selfSigned(t, dir)
			n.reload(`msg="configuration reloaded"`)
			if a := doHTTP(t, "GET", "http://"+admin+"/v1/keys/k", "", "X-API-Key", "secret-of-third"); a.status != 200 {
				t.Errorf("with a new API key: %d %s, want 200", a.status, a.body)
			}
			if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.body != "ok\n" {
				t.Errorf("after a good reload /readyz is %s, want ok", a.body)
			}
		})
	}
}

// If an error in the configuration may concern the API keys themselves, no API key is removed.
func TestUnreadableAPIKeysAreKept(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gopush.toml")
	good := "api_keys = ['first:secret-of-first']"
	writeFile(t, file, []byte(good))
	n := startNode(t, "--config", file, "--admin", "0.0.0.0:0")
	for _, wrong := range []string{"api_key = ['first:secret-of-first']", "api_keys = ['first']", "api_keys_file = '/nowhere'", "api_keys = [", "[cluster]\n" + good} {
		writeFile(t, file, []byte(wrong))
		n.reload(`msg="configuration not reloaded; the old one stays"`)
		if a := doHTTP(t, "GET", "http://"+loopbackAddress(t, n.admin[1])+"/v1/keys/k", "", "X-API-Key", "secret-of-first"); a.status != 200 {
			t.Errorf("after %q was read: %d %s, want 200", wrong, a.status, a.body)
		}
	}
}

// Subscribers that authenticated with a removed API key are disconnected.
func TestReloadEndsConnectionsOfAPIKeys(t *testing.T) {
	t.Parallel()
	keys := filepath.Join(t.TempDir(), "keys")
	writeFile(t, keys, []byte("first:secret-of-first\nsecond:secret-of-second\n"))
	n := startNode(t, "--api-keys-file", keys, "--admin", "0.0.0.0:0")
	subscribed := func(name, secret string) *rawConn {
		p := dial(t, loopbackAddress(t, n.admin[1]))
		p.send(encodeCommand("AUTH", name, secret) + encodeCommand("PSUBSCRIBE", "*"))
		p.expect("+OK\r\n*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
		return p
	}
	first, second := subscribed("first", "secret-of-first"), subscribed("second", "secret-of-second")
	writeFile(t, keys, []byte("second:secret-of-second\n"))
	n.reload(`msg="connections closed whose API key is none any more" connections=1`)
	first.expectEnd("")
	n.push("k", "x", "?expire=0")
	second.expect("*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$1\r\nk\r\n$1\r\nx\r\n")
}

// expectReloaded checks the API keys, the limits and the log level that are in effect.
func expectReloaded(n *node, good, bad string, maxMessage int, level, heartbeat string) {
	n.t.Helper()
	for status, secret := range map[int]string{200: good, 401: bad} {
		if a := doHTTP(n.t, "GET", n.adminURL("/v1/keys/k"), "", "X-API-Key", secret); a.status != status {
			n.t.Errorf("with %s: %d %s, want %d", secret, a.status, a.body, status)
		}
	}
	for size, status := range map[int]int{maxMessage: 200, maxMessage + 1: 413} {
		if a := doHTTP(n.t, "POST", n.adminURL("/v1/push/other?expire=0"), strings.Repeat("x", size)); a.status != status {
			n.t.Errorf("a message of %d bytes: %d %s, want %d", size, a.status, a.body, status)
		}
	}
	if a := doHTTP(n.t, "GET", n.opsURL("/loglevel"), ""); a.body != `{"level":"`+level+`"}` {
		n.t.Errorf("/loglevel is %s, want %s", a.body, level)
	}
	p := dial(n.t, n.public[0])
	p.send(encodeCommand("sub", "k", "29"))
	p.expectEnd("-p\r\n")
	p = dial(n.t, n.public[0])
	p.send(encodeCommand("sub", "k", heartbeat))
	p.expect("+h\r\n")
	p.Close()
	eventually(n.t, "the subscriber has gone", func() bool { return n.metricValue("gopush_keys_subscribed") == 0 })
}

// SIGHUP reloads the certificates. New connections see the new certificate, and open connections
// stay. Invalid files change nothing.
func TestReloadCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, first := selfSigned(t, dir)
	n := startNode(t, "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
	old := n.subscribeTLS(first)

	_, _, second := selfSigned(t, dir)
	n.reload(`msg="configuration reloaded"`)
	fresh := n.subscribeTLS(second)
	if _, err := tls.Dial("tcp", n.public[1], &tls.Config{RootCAs: first}); err == nil {
		t.Error("the old certificate is still shown")
	}
	if err := os.Truncate(key, 10); err != nil {
		t.Fatal(err)
	}
	n.reload(`msg="configuration not reloaded; the old one stays"`)
	again := n.subscribeTLS(second)

	n.push("k", "1", "?expire=0")
	for _, p := range []*rawConn{old, fresh, again} {
		p.readMessage()
	}
}

// The node reads changed certificate files without a reload. If they are invalid, operators see
// that before the current certificate expires.
func TestFailedCertificateRenewalIsReported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key, first := selfSigned(t, dir)
	n := startNode(t, "--public", "127.0.0.1:0?tls_cert="+url.QueryEscape(cert)+"&tls_key="+url.QueryEscape(key))
	if err := os.Truncate(key, 10); err != nil {
		t.Fatal(err)
	}
	// Test certificates are valid for a day at most, so they always expire soon.
	n.expectProblems("reload_failed", "certificate_expires")
	if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.status != 200 || !strings.Contains(a.body, "\nconfiguration: not reloaded; the old one stays: certificate of public ") {
		t.Errorf("/readyz is %d %s, want 200 and the cause", a.status, a.body)
	}
	n.subscribeTLS(first)
	selfSigned(t, dir)
	n.expectProblems("certificate_expires")
}

// subscribeTLS subscribes to k on the second public address, whose certificate must be trusted by
// pool.
func (n *node) subscribeTLS(pool *x509.CertPool) *rawConn {
	n.t.Helper()
	p := dial(n.t, n.public[1])
	c := tls.Client(p.Conn, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
	if err := c.Handshake(); err != nil {
		n.t.Fatal(err)
	}
	p = &rawConn{n.t, c, bufio.NewReader(c)}
	p.send(encodeCommand("sub", "k", "60"))
	p.expect("+h\r\n")
	return p
}
