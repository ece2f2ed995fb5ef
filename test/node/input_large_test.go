package node

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// Many clients read the response only after they have sent the whole request. A request that is too
// large must still get a response and not a broken pipe.
func TestOversizedRequestGetsResponse(t *testing.T) {
	testenv.Slow(t)
	const size = 24 << 20 // more bytes than the sender's and the receiver's socket buffers hold
	large := strings.Repeat("x", size)
	length := fmt.Sprintf("Content-Length: %d\r\n", size)
	authority := testkit.NewAuthority(t, "ca")
	cert, key := authority.Sign("node", time.Hour)
	testkit.ForEachEngine(t, []string{"--admin", testkit.TLSListener("127.0.0.1:0", cert, key, ""), "--api-keys", "shop:0123456789abcdef0123456789abcdef"}, func(t *testing.T, n *testkit.Node) {
		for _, tt := range []struct{ name, head, body, want string }{
			{"a push", "POST /v1/push/k HTTP/1.1\r\n" + length, large, " 413 "},
			{"a push in chunks", "POST /v1/push/k HTTP/1.1\r\nTransfer-Encoding: chunked\r\n", fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", size, large), " 413 "},
			{"a push as old backends send it", "POST /1/admin/push/private?key=k&expire=9 HTTP/1.1\r\n" + length, large, " 413 "},
			{"a batch", "POST /v1/push HTTP/1.1\r\n" + length, large, " 413 "},
			{"a wrong API key", "POST /v1/push/k HTTP/1.1\r\nX-API-Key: wrong\r\n" + length, large, " 401 "},
			{"a wrong path", "POST /v2/push/k HTTP/1.1\r\n" + length, large, " 404 "},
			{"a client that waits for 100 Continue", "POST /v1/push/k HTTP/1.1\r\nExpect: 100-continue\r\n" + length, "", " 413 "},
			{"a command of Redis", "", testkit.EncodeCommand("PUBLISH", "k", large), "-ERR "},
		} {
			for i, addr := range n.Admin {
				t.Run(fmt.Sprint(tt.name, ", TLS ", i == 1), func(t *testing.T) {
					p := testkit.Dial(t, addr)
					if i == 1 {
						secured := tls.Client(p.Conn, &tls.Config{RootCAs: authority.Pool, ServerName: "127.0.0.1"})
						p.Conn, p.Reader = secured, bufio.NewReader(secured)
					}
					head := tt.head
					if head != "" {
						head += "Host: localhost\r\n\r\n"
					}
					p.Send(head + tt.body)
					if line, err := p.Reader.ReadString('\n'); err != nil || !strings.Contains(line, tt.want) {
						t.Errorf("answered %q, %v, want %q", line, err, tt.want)
					}
				})
			}
		}
	})
}

// A client that uses TLS on a plain port, or no TLS on a TLS port, immediately gets a response that
// reveals the mistake. This holds for every listener and protocol.
func TestInputWithTheWrongScheme(t *testing.T) {
	authority := testkit.NewAuthority(t, "ca")
	cert, key := authority.Sign("node", time.Hour)
	secured := testkit.TLSListener("127.0.0.1:0", cert, key, "")
	testkit.ForEachEngine(t, []string{
		"--public", secured, "--admin", secured, "--ops", secured,
	}, func(t *testing.T, n *testkit.Node) {
		for kind, addrs := range map[string][]string{"public": n.Public, "admin": n.Admin, "ops": n.Ops} {
			for sent, want := range map[string]string{
				"GET / HTTP/1.1\r\nHost: x\r\n\r\n":           "connect with https://",
				"POST /v1/push/k HTTP/1.1\r\nHost: x\r\n\r\n": "connect with https://",
				testkit.EncodeCommand("PING"):                 "-ERR this port uses TLS",
				testkit.EncodeCommand("sub", "k", "60"):       "-ERR this port uses TLS",
				"PING\r\n":                                    "this port uses TLS",
			} {
				p := testkit.Dial(t, addrs[1])
				p.Send(sent)
				if got, err := io.ReadAll(p.Reader); err != nil || !strings.Contains(string(got), want) {
					t.Errorf("%q to the %s port with TLS: %q, %v, want %q", sent, kind, got, err, want)
				}
			}
			plain, err := net.Dial("tcp", addrs[0])
			if err != nil {
				t.Fatal(err)
			}
			defer plain.Close()
			err = tls.Client(plain, &tls.Config{RootCAs: authority.Pool, ServerName: "127.0.0.1"}).Handshake()
			if err == nil || !strings.Contains(err.Error(), "does not look like a TLS handshake") {
				t.Errorf("TLS to the %s port without it: %v, want a plain-text response", kind, err)
			}
			for _, path := range []string{"http://" + addrs[0], "http://" + addrs[1]} {
				resp, err := http.Head(path + "/1/time/get")
				if err != nil {
					t.Errorf("HEAD %s: %v, want an answer", path, err)
					continue
				}
				resp.Body.Close()
			}
		}
	})
}
