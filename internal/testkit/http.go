package testkit

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// Response is an HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// DoHTTP sends an HTTP request and returns the response. The arguments after body are header names
// and values, in alternation.
func DoHTTP(t *testing.T, method, url, body string, header ...string) Response {
	t.Helper()
	// Some requests, such as imports, make the node work for long on a busy machine.
	ctx, cancel := context.WithTimeout(t.Context(), 3*WaitTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return Response{resp.StatusCode, resp.Header, string(got)}
}

// HTTPClient returns an HTTP client that times out after WaitTimeout and does not reuse
// connections.
func HTTPClient() *http.Client {
	return &http.Client{Timeout: WaitTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
}

// ParseJSON checks that the response has status 200, and decodes its body.
func ParseJSON[T any](t *testing.T, a Response) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(a.Body), &v); err != nil || a.Status != http.StatusOK {
		t.Fatalf("answered %d %.300s (%v)", a.Status, a.Body, err)
	}
	return v
}

// Content types of the responses of the gopush-cluster HTTP API.
const (
	JSONType       = "application/json;charset=utf-8"
	JavaScriptType = "application/javascript;charset=utf-8"
)

// LoopbackAddress returns the loopback address with the same port as the wildcard address addr.
func LoopbackAddress(t *testing.T, addr string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("127.0.0.1", port)
}

// PublicPaths has a request for every kind of public path that is not a WebSocket.
var PublicPaths = []struct{ Method, Path string }{
	{"GET", "/1/msg/get?k=k&m=0"},
	{"GET", "/time/get"},
	{"GET", "/v1/sub/k"},
	{"GET", "/v1/sub?key=k"},
	{"GET", "/connection/sse"},
	{"POST", "/connection/http_stream"},
	{"POST", "/emulation"},
}

// RequestHeaders sends a request without a body on a new connection, and returns the response
// without waiting for the end of a stream.
func (n *Node) RequestHeaders(method, path string, fields ...string) *http.Response {
	n.T.Helper()
	return Dial(n.T, n.Public[0]).RequestHeaders(method, path, fields...)
}

// RequestHeaders sends a request without a body, and reads the response up to the end of its
// headers.
func (p *RawConn) RequestHeaders(method, path string, fields ...string) *http.Response {
	p.T.Helper()
	p.TrySend(strings.Join(append([]string{method + " " + path + " HTTP/1.1", "Host: localhost"}, fields...), "\r\n") + "\r\n\r\n")
	response, err := http.ReadResponse(p.Reader, nil)
	if err != nil {
		p.T.Fatalf("%s %s: %v", method, path, err)
	}
	return response
}

// TimeRequest is an HTTP request that every public listener answers.
const TimeRequest = "GET /1/time/get HTTP/1.1\r\nHost: example.com\r\n\r\n"

// ExpectPlainRequest sends an ordinary HTTP request, and checks that it succeeds and that the
// connection stays open.
func (p *RawConn) ExpectPlainRequest() {
	p.T.Helper()
	if resp, body := p.RoundTrip(TimeRequest); resp.StatusCode != http.StatusOK || resp.Close || !strings.Contains(body, `"ret":0`) {
		p.T.Fatalf("got %s %s, want a time and the connection kept", resp.Status, body)
	}
}

// RoundTrip sends an HTTP request over p and reads the response.
func (p *RawConn) RoundTrip(text string) (*http.Response, string) {
	p.T.Helper()
	p.TrySend(text)
	method, _, _ := strings.Cut(text, " ")
	resp, err := http.ReadResponse(p.Reader, &http.Request{Method: method})
	if err != nil {
		p.T.Fatalf("%.60q was answered with %v", text, err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		p.T.Fatal(err)
	}
	return resp, string(body)
}
