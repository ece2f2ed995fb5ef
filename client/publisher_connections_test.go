package client_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/client"
)

func TestVariablesMayHaveLineEndsAndQuotationMarks(t *testing.T) {
	n := start(t, "api_keys_on_loopback = true")
	for _, form := range []string{"VALUE\r", "VALUE\n", "\"VALUE\"\r", " 'VALUE' "} {
		t.Setenv("GOPUSH_URL", strings.Replace(form, "VALUE", n.AdminURL, 1))
		t.Setenv("GOPUSH_API_KEY", strings.Replace(form, "VALUE", n.APIKey, 1))
		t.Setenv("GOPUSH_JWT_HMAC_SECRET", strings.Replace(form, "VALUE", n.JWTSecret, 1))
		want := client.PublisherConfig{Addr: n.AdminURL, APIKey: n.APIKey, JWTSecret: n.JWTSecret}
		equal(t, "FromEnv()", client.FromEnv(), want)
	}
	p := must(client.NewPublisher(client.PublisherConfig{Addr: n.AdminURL, APIKey: n.APIKey + "\r\n", RetryFor: -1}))
	if _, err := p.PushJSON(t.Context(), "k", 1); err != nil {
		t.Error(err)
	}
	if _, err := client.NewPublisher(client.PublisherConfig{APIKey: "two\nlines"}); err == nil {
		t.Error("NewPublisher has accepted an API key with two lines")
	}
}

func TestVariablesKeepInnerQuotationMarks(t *testing.T) {
	for _, secret := range []string{`a"b"`, `"a"b`} {
		t.Setenv("GOPUSH_API_KEY", secret)
		equal(t, "the API key", client.FromEnv().APIKey, secret)
	}
}

func acknowledge(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, receiptJSON) }

func TestPublisherReusesConnectionsUntilItIsCollected(t *testing.T) {
	t.Parallel()
	var opened atomic.Int32
	closed := make(chan struct{}, 100)
	server := httptest.NewUnstartedServer(http.HandlerFunc(acknowledge))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			opened.Add(1)
		case http.StateClosed:
			closed <- struct{}{}
		}
	}
	server.Start()
	defer server.Close()
	p := must(client.NewPublisher(client.PublisherConfig{Addr: server.URL, RetryFor: -1}))
	for range 20 {
		must(p.Push(t.Context(), "k", nil))
	}
	// On a busy machine, net/http occasionally gives up a connection.
	if n := opened.Load(); n > 10 {
		t.Errorf("20 pushes in a row have opened %d connections", n)
	}
	runtime.GC()
	for range opened.Load() {
		await(t, "the end of a connection", closed)
	}
}

// mutedListener accepts connections that send nothing more after generation has changed, as if a
// firewall had forgotten them.
type mutedListener struct {
	net.Listener
	generation atomic.Int32
}

func (l *mutedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return mutedConn{conn, l, l.generation.Load()}, err
}

type mutedConn struct {
	net.Conn
	listener   *mutedListener
	generation int32
}

func (c mutedConn) Write(b []byte) (int, error) {
	if c.generation != c.listener.generation.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestPublisherLeavesADeadHTTP2Connection(t *testing.T) {
	t.Parallel()
	server := httptest.NewUnstartedServer(http.HandlerFunc(acknowledge))
	listener := &mutedListener{Listener: server.Listener}
	server.Listener, server.EnableHTTP2 = listener, true
	server.StartTLS()
	defer server.Close()
	p := must(client.NewPublisher(client.PublisherConfig{
		Addr: server.URL, TLS: server.Client().Transport.(*http.Transport).TLSClientConfig, TryTimeout: time.Second,
	}))
	must(p.Push(t.Context(), "k", nil))
	listener.generation.Add(1)
	if _, err := p.Push(t.Context(), "k", nil); err != nil {
		t.Error(err)
	}
}
