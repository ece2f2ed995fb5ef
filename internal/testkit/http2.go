package testkit

import (
	"bufio"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
)

// HTTP2Flags returns the flags that give a node a further public listener, with TLS and HTTP/2.
func HTTP2Flags(t *testing.T) []string {
	t.Helper()
	cert, key, _ := SelfSigned(t, t.TempDir())
	return []string{"--http2", "--public", TLSListener("127.0.0.1:0", cert, key, "")}
}

// HTTP2Transport returns a transport that speaks only HTTP/2, and accepts any certificate.
func HTTP2Transport() *http.Transport {
	tr := &http.Transport{
		Protocols:       new(http.Protocols),
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}},
	}
	tr.Protocols.SetHTTP2(true)
	return tr
}

// HTTP2Conn is a single HTTP/2 connection.
type HTTP2Conn struct {
	*http.ClientConn
	t    *testing.T
	addr string
}

// DialHTTP2 connects to addr with the given transport. The connection ends with the test.
func DialHTTP2(t *testing.T, tr *http.Transport, addr string) *HTTP2Conn {
	t.Helper()
	c, err := tr.NewClientConn(TimeoutContext(t), "https", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &HTTP2Conn{c, t, addr}
}

// Do sends a request, and returns when the headers of the response have arrived.
func (c *HTTP2Conn) Do(method, path, body string) *http.Response {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, "https://"+c.addr+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	resp, err := c.RoundTrip(r)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// Open is like Do, but expects the status 200, and returns the body for reading line by line.
func (c *HTTP2Conn) Open(method, path, body string) *HTTPStream {
	c.t.Helper()
	resp := c.Do(method, path, body)
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(resp.Body)
		c.t.Fatalf("%s %s: %s %s", method, path, resp.Status, text)
	}
	s := &HTTPStream{t: c.t, Header: resp.Header, Lines: bufio.NewScanner(timedBody{resp.Body, WaitTimeout})}
	s.Lines.Buffer(nil, 4<<20)
	return s
}

// Subscribe subscribes to key, with a response of JSON lines.
func (c *HTTP2Conn) Subscribe(key string) *HTTPStream {
	c.t.Helper()
	return c.Open("GET", "/v1/sub/"+key, "")
}
