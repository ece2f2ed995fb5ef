package node

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// A command that is given the wrong address says what it found there and exits. If it reached the
// wrong listener of a node, it also names the right address.
func TestCommandsExplainWrongAddress(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	ca := testkit.NewAuthority(t, "ca")
	cert, key := ca.Sign("server", time.Hour)
	secured := testkit.TLSListener("127.0.0.1:0", cert, key, "")
	n := testkit.StartNode(t, "--public", secured, "--admin", secured)
	public, publicTLS, admin, adminTLS := n.Public[0], n.Public[1], n.Admin[0], n.Admin[1]
	site := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(site.Close)
	other := strings.TrimPrefix(site.URL, "http://")
	redis, zookeeper := server.StartRedis(t).Addr, fakeZooKeeper(t)

	for _, tt := range []struct{ command, addr, want string }{
		{"sub", admin, "this is an admin listener, for backends"},
		{"sub", admin, "Clients subscribe at a public listener: " + public},
		{"sub", "ws://" + admin, "Clients subscribe at a public listener: " + public},
		{"sub", n.Ops[0], "clients subscribe at a public listener: " + public},
		{"sub", "tls://" + public, "it does not use TLS: write tcp://" + public},
		{"sub", "wss://" + public, "it does not use TLS: write ws://" + public},
		{"sub", publicTLS, "it uses TLS: write tls://" + publicTLS},
		{"sub", "tls://" + publicTLS, "--tls-ca"},
		{"sub", "tls://" + strings.Replace(publicTLS, "127.0.0.1", "localhost", 1), "use a name that the certificate has: 127.0.0.1"},
		{"sub", other, "this is another web server"},
		{"sub", redis, "this is Redis, not gopush"},
		{"sub", zookeeper, "this is ZooKeeper, not gopush"},
		{"sub", public + "," + admin, ""}, // One working address is enough.
		{"push", public, "Backends push at an admin listener"},
		{"push", n.Ops[0], "Backends push at an admin listener"},
		{"push", "https://" + admin, "it does not use TLS: write http://" + admin},
		{"push", adminTLS, "it uses TLS: write https://" + adminTLS},
		{"push", "https://" + adminTLS, "--tls-ca"},
		{"push", other, "this is another web server"},
		{"push", redis, "this is Redis, not gopush"},
		{"push", zookeeper, "this is ZooKeeper, not gopush"},
	} {
		for _, after := range []string{"", "0"} {
			args := []string{"push", "--addr", tt.addr, "k", "hello"}
			if tt.command == "sub" {
				args = []string{"sub", "--addr", tt.addr, "--after", after, "k"}
			}
			t.Run(strings.Join(args, " "), func(t *testing.T) {
				t.Parallel()
				if tt.want == "" {
					sub := testkit.StartCommand(t, nil, "", args...)
					sub.AwaitStderr(`subscribed to "k"`)
					return
				}
				if _, stderr, code := testkit.RunCommand(t, "", args...); code != 1 || !strings.Contains(stderr, tt.want) {
					t.Errorf("gopush %v ended with %d and printed %q, want 1 and %q", args, code, stderr, tt.want)
				}
			})
			if tt.command == "push" {
				break
			}
		}
	}
}

// fakeZooKeeper starts a server that answers the command srvr as ZooKeeper does, and closes
// connections that send anything else.
func fakeZooKeeper(t *testing.T) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			command := make([]byte, 4)
			if _, err := io.ReadFull(c, command); err == nil && string(command) == "srvr" {
				io.WriteString(c, "Zookeeper version: 3.8.0-1\n")
			}
			c.Close()
		}
	}()
	return l.Addr().String()
}

// A subscriber keeps retrying while a proxy cannot reach the node.
func TestSubWaitsForANodeBehindAProxy(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--public-without-auth")
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.Public[0]})
	var down atomic.Bool
	down.Store(true)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, "no node", http.StatusBadGateway)
			return
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	sub := testkit.StartCommand(t, nil, "", "sub", "--addr", "ws"+strings.TrimPrefix(proxy.URL, "http"), "--count", "1", "k")
	sub.AwaitStderr("reconnecting in")
	down.Store(false)
	sub.AwaitStderr(`subscribed to "k"`)
	n.Push("k", "hello", "")
	if code := sub.Wait(); code != 0 || sub.Stdout.String() != "hello\n" {
		t.Errorf("gopush sub ended with %d and printed %q%s", code, sub.Stdout, sub.Stderr)
	}
}

// An http:// request to a TLS port and an https:// request to a plain port both get a response that
// reveals the mistake.
func TestWrongSchemeIsAnswered(t *testing.T) {
	t.Parallel()
	ca := testkit.NewAuthority(t, "ca")
	cert, key := ca.Sign("server", time.Hour)
	secured := testkit.TLSListener("127.0.0.1:0", cert, key, "")
	for _, engine := range testkit.Engines {
		n := testkit.StartNode(t, "--engine", engine, "--public", secured, "--admin", secured, "--ops", secured)
		for _, addrs := range [][]string{n.Public, n.Admin, n.Ops} {
			if a := testkit.DoHTTP(t, "GET", "http://"+addrs[1]+"/", ""); a.Status != 400 || !strings.Contains(a.Body, "https://") {
				t.Errorf("%s: http to a port with TLS: %d %q", engine, a.Status, a.Body)
			}
			_, err := http.Get("https://" + addrs[0] + "/")
			if err == nil || !strings.Contains(err.Error(), "server gave HTTP response to HTTPS client") {
				t.Errorf("%s: https to a port without TLS: %v", engine, err)
			}
		}
	}
}
