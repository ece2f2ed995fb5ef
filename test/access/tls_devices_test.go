package access

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestDeviceWithSmallTLSBufferCatchesUp(t *testing.T) {
	testenv.Slow(t)
	testenv.File(t, "BearSSL", "/usr/include/bearssl/bearssl.h")
	device := filepath.Join(t.TempDir(), "bearssl")
	if out, err := exec.Command(testenv.Program(t, "cc"), "-o", device, "testdata/bearssl.c", "-lbearssl").CombinedOutput(); err != nil {
		t.Fatalf("build the device: %v\n%s", err, out)
	}
	cert, key, _ := testkit.SelfSigned(t, t.TempDir())
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}

	secure := testkit.TLSListener("127.0.0.1:0", cert, key, "")
	testkit.ForEachEngine(t, []string{"--store", "memory", "--public", secure, "--admin", secure}, func(t *testing.T, n *testkit.Node) {
		const missed = 60
		for range missed {
			n.Push("k", `"!`+strings.Repeat("x", 40)+`"`, "?expire=600")
		}
		n.Push("k", `"~~~"`, "?expire=600")

		get := func(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n" }
		for name, tt := range map[string]struct{ addr, request string }{
			"TCP":        {n.Public[1], testkit.EncodeCommand("sub", "k", "60", "", "1", "0")},
			"WebSocket":  {n.Public[1], testkit.WSHandshake("k", "&ver=1&mid=0")},
			"JSON lines": {n.Public[1], get("/v1/sub/k?after=0")},
			"net/http":   {n.Admin[1], get("/v1/keys/k/messages?after=0")},
		} {
			for _, size := range []string{"512", "4096"} {
				_, port, _ := net.SplitHostPort(tt.addr)
				cmd := exec.CommandContext(testkit.TimeoutContext(t), device, port, size, tt.request)
				cmd.Stdin = bytes.NewReader(pair.Certificate[0])
				out, err := cmd.CombinedOutput()
				if got := bytes.Count(out, []byte("!")); err != nil || got != missed {
					t.Errorf("%s with a buffer of %s bytes: got %d of %d messages (%v): %.300q", name, size, got, missed, err, out)
				}
			}
		}
	})
}

func TestStatusNamesFlawedAndRejectedCertificates(t *testing.T) {
	t.Parallel()
	cert, key := testkit.NewAuthority(t, "issuer").Sign("server", 90*24*time.Hour)
	read := func(path string) []byte {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	good := read(cert)
	testkit.WriteFile(t, cert, append(good, read(testkit.NewAuthority(t, "other").File)...))
	n := testkit.StartNode(t, "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""))
	n.AwaitLog("lacks the intermediate")
	n.ExpectProblems("certificate_flawed")

	testkit.WriteFile(t, cert, good)
	n.Reload("configuration reloaded")
	n.ExpectProblems()

	for range 20 {
		testkit.HasTrustedCertificate(n.Public[1], x509.NewCertPool())
	}
	n.ExpectProblems("certificate_rejected")
}
