//go:build unix

package main

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit/testenv"
)

// TestSuggestedCommandsWork runs the commands that the greeting suggests, unchanged, for various
// node configurations. All of them must succeed.
func TestSuggestedCommandsWork(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	tlsQuery := "?" + newCertificateQuery(t, "localhost", "push.example.com")
	secret := "GOPUSH_API_KEY=a-long-secret"
	for name, tt := range map[string]struct {
		args []string
		env  string   // variable that the greeting tells the user to set
		want []string // suggested commands, in order
	}{
		"defaults":             {nil, "", []string{"sub", "push", "curl"}},
		"tokens":               {[]string{"--auth=token"}, "", []string{"token", "sub", "push", "curl"}},
		"API keys":             {[]string{"--admin=0.0.0.0:0", "--api-keys=web:a-long-secret"}, secret, []string{"sub", "push", "curl"}},
		"API keys on loopback": {[]string{"--api-keys-on-loopback", "--api-keys=web:a-long-secret"}, secret, []string{"sub", "push", "curl"}},
		"tokens and API keys":  {[]string{"--admin=0.0.0.0:0", "--api-keys=web:a-long-secret", "--auth=token"}, secret, []string{"token", "sub", "push", "curl"}},
		"tokens and no admin":  {[]string{"--auth=token", "--admin="}, "", []string{"curl"}},
		"TLS":                  {[]string{"--auth=token", "--public=0.0.0.0:0" + tlsQuery, "--admin=127.0.0.1:0" + tlsQuery, "--ops=127.0.0.1:0" + tlsQuery}, "", []string{"token", "sub", "push", "curl"}},
		"TLS for another host": {[]string{"--public=127.0.0.1:0?" + newCertificateQuery(t, "*.example.com")}, "", []string{"push", "curl"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startNode(t, append(tt.args, "--store=memory")...)
			_, text, _ := strings.Cut(s.greeting, "Try in another terminal:\n")
			if (tt.env == "") == strings.Contains(text, "GOPUSH_API_KEY") {
				t.Errorf("the greeting mentions GOPUSH_API_KEY: %v\n%s", tt.env == "", s.greeting)
			}
			var got []string
			shell := shell{env: append(os.Environ(), tt.env)}
			for line := range strings.Lines(text) {
				line = strings.TrimSpace(line)
				switch {
				case strings.HasPrefix(line, "#"):
				case strings.HasPrefix(line, "export "):
					got = append(got, "token")
					shell.before += line + "\n"
				case strings.HasPrefix(line, "gopush sub "):
					got = append(got, "sub")
					shell.subscribe(t, line)
				case strings.HasPrefix(line, "gopush push "):
					got = append(got, "push")
					shell.run(t, line)
				default:
					got = append(got, "curl")
					shell.run(t, line)
				}
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("the greeting suggests %q, want %q:\n%s", got, tt.want, s.greeting)
			}
			if slices.Contains(got, "sub") {
				readUntil(t, shell.received, "first message")
			}
		})
	}
}

// shell simulates a terminal in which a user runs the suggested commands.
type shell struct {
	env      []string
	before   string        // earlier lines, which run before each command
	received *bufio.Reader // output of gopush sub
}

func (s *shell) command(line string) *exec.Cmd {
	c := exec.Command("sh", "-ec", s.before+"exec "+line)
	c.Env = s.env
	return c
}

func (s *shell) run(t *testing.T, line string) {
	t.Helper()
	if output, err := s.command(line).CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", line, err, output)
	}
}

// subscribe starts line, which keeps running until the test ends, and waits until it has
// subscribed.
func (s *shell) subscribe(t *testing.T, line string) {
	t.Helper()
	_, stdout, stderr := launch(t, s.command(line))
	readUntil(t, stderr, "subscribed to")
	s.received = stdout
}

// newCertificateQuery creates a certificate for hosts, and also for 127.0.0.1 if hosts includes
// localhost. It returns the query of an address that uses the certificate.
func newCertificateQuery(t *testing.T, hosts ...string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "gopush test"}, DNSNames: hosts,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	if slices.Contains(hosts, "localhost") {
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for file, block := range map[string]*pem.Block{"cert.pem": {Type: "CERTIFICATE", Bytes: der}, "key.pem": {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(filepath.Join(dir, file), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return "tls_cert=" + filepath.Join(dir, "cert.pem") + "&tls_key=" + filepath.Join(dir, "key.pem")
}

// A person gets the token with examples of its use. A script gets only the token.
func TestTokenCommand(t *testing.T) {
	t.Parallel()
	s := startNode(t, "--store=memory", "--auth=token")
	_, admin, _ := strings.Cut(s.greeting, "  admin   ")
	admin, _, _ = strings.Cut(admin, " ")
	run := func(args ...string) string {
		t.Helper()
		output, err := exec.Command("gopush", append([]string{"token", "--admin", admin}, args...)...).CombinedOutput()
		if err != nil {
			t.Errorf("gopush token %q: %v\n%s", args, err, output)
		}
		return string(output)
	}
	token := strings.TrimSpace(run("a b"))
	if strings.ContainsAny(token, " \n") || len(token) < 20 {
		t.Errorf("gopush token printed %q, want a token alone", token)
	}
	if got, want := run("--revoke", "a b", token), "revoked 1 token, disconnected 0 subscribers\n"; got != want {
		t.Errorf("revoking it printed %q, want %q", got, want)
	}
	var out strings.Builder
	cmd := tokenCmd{key: "a b", Admin: "https://push.example.com:6970"}
	if err := cmd.printWithExamples(&out, client.Token{Text: "abc"}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"sub --addr push.example.com:6969 --token abc 'a b'\n", `new WebSocket("ws://push.example.com:6969/sub?key=a+b&heartbeat=60&ver=1&token=abc")`} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, out.String())
		}
	}
}

func TestJWTIsPrintedWithExamples(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		cmd  tokenCmd
		want []string
	}{
		{tokenCmd{Admin: "127.0.0.1:6970"}, []string{"a client without a user can connect for 1h", `new Centrifuge("ws://127.0.0.1:6969/connection/websocket", {token: "a.b.c"}).connect()`}},
		{tokenCmd{Public: "wss://push.example.com", User: "42"}, []string{`user "42" can connect`, `new Centrifuge("wss://push.example.com/connection/websocket", `}},
		{
			tokenCmd{key: "a b", Public: "wss://push.example.com", User: "42"},
			[]string{"sub --addr wss://push.example.com --token a.b.c 'a b'\n", `newSubscription("a b", {token: "a.b.c"}).subscribe()`},
		},
	} {
		var out strings.Builder
		if err := tt.cmd.printJWTWithExamples(&out, "a.b.c", jwtLifetime); err != nil {
			t.Fatal(err)
		}
		for _, want := range tt.want {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%+v: the output lacks %q:\n%s", tt.cmd, want, out.String())
			}
		}
	}
}
