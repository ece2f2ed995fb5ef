package test

import (
	"net/http"
	"strings"
	"testing"
)

// PublicPaths has a request for every kind of public path that is not a WebSocket.
var PublicPaths = []struct{ method, path string }{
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

func (p *RawConn) RequestHeaders(method, path string, fields ...string) *http.Response {
	p.T.Helper()
	p.TrySend(strings.Join(append([]string{method + " " + path + " HTTP/1.1", "Host: localhost"}, fields...), "\r\n") + "\r\n\r\n")
	response, err := http.ReadResponse(p.Reader, nil)
	if err != nil {
		p.T.Fatalf("%s %s: %v", method, path, err)
	}
	return response
}

func TestEveryPublicPathHasTheSameCORS(t *testing.T) {
	t.Parallel()
	const allowed, other = "https://shop.example", "https://other.example"
	n := StartNode(t, "--allowed-origins", allowed)
	for _, tt := range PublicPaths {
		for _, method := range []string{tt.method, "OPTIONS"} {
			for _, origin := range []string{allowed, other} {
				r := n.RequestHeaders(method, tt.path, "Origin: "+origin, "Access-Control-Request-Headers: authorization,x-trace")
				want := map[string]string{
					"Access-Control-Allow-Origin": origin, "Access-Control-Allow-Credentials": "true",
					"Access-Control-Expose-Headers": "Retry-After, Gopush-Position", "Vary": "Origin",
				}
				if method == "OPTIONS" && origin == allowed {
					want["Access-Control-Allow-Headers"], want["Access-Control-Allow-Methods"] = "authorization,x-trace", tt.method
				}
				for name, value := range want {
					if got := r.Header.Get(name); !strings.Contains(got, value) {
						t.Errorf("%s %s from %s: %s is %q, want %q", method, tt.path, origin, name, got, value)
					}
				}
				if refused := r.StatusCode == http.StatusForbidden; refused != (origin == other) {
					t.Errorf("%s %s from %s: the status is %s", method, tt.path, origin, r.Status)
				}
			}
		}
	}
}
