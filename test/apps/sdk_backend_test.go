package apps

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// sdkHookCall is a request that a node has sent to a hook.
type sdkHookCall struct {
	Hook, Cookie                string
	Client, Transport, Protocol string
	User, Channel, Method       string
	Data, Meta                  json.RawMessage

	Request *http.Request `json:"-"`
}

// sdkBackend is an application's backend that serves hooks and records the calls.
type sdkBackend struct {
	url string

	mu    sync.Mutex
	calls []sdkHookCall
}

// startSDKBackend starts a backend that answers each call with the result of the given function.
func startSDKBackend(t *testing.T, answer func(sdkHookCall) string) *sdkBackend {
	t.Helper()
	b := new(sdkBackend)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		call := sdkHookCall{Hook: strings.TrimPrefix(r.URL.Path, "/"), Cookie: r.Header.Get("Cookie"), Request: r}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return // The node has given up, or was killed.
		}
		if err := json.Unmarshal(body, &call); err != nil {
			t.Errorf("the %s hook got %q: %v", call.Hook, body, err)
		}
		b.mu.Lock()
		b.calls = append(b.calls, call)
		b.mu.Unlock()
		_, _ = io.WriteString(w, answer(call))
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

// flags returns the flags that make a node call the given hooks, with a timeout that a loaded
// machine does not reach.
func (b *sdkBackend) flags(hooks ...string) []string {
	flags := []string{"--hooks.timeout", "1m", "--hooks.include-meta", "--client-publish-rate", "0"}
	for _, hook := range hooks {
		flags = append(flags, "--hooks."+hook, b.url+"/"+hook)
	}
	return flags
}

// callsOf returns the calls of a hook for the client with the given ID.
func (b *sdkBackend) callsOf(hook, client string) (found []sdkHookCall) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, call := range b.calls {
		if call.Hook == hook && call.Client == client {
			found = append(found, call)
		}
	}
	return found
}

// sdkToken returns a JWT with the given claims, signed with testkit.JWTSecret.
func sdkToken(t *testing.T, claims string) string {
	t.Helper()
	var parsed signer.MapClaims
	if err := json.Unmarshal([]byte(claims), &parsed); err != nil {
		t.Fatal(err)
	}
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, parsed).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// sdkTransport is a kind of client and the transport that it uses.
type sdkTransport struct {
	kind testkit.CentrifugeSDK
	name string
}

// connect starts a client, and tells it to connect to n.
func (tr sdkTransport) connect(t *testing.T, n *testkit.Node, r testkit.CentrifugeRequest) *testkit.CentrifugeClient {
	t.Helper()
	r.URL = n.Public[0]
	if tr.name != "websocket" {
		r.Transports = []string{tr.name}
	}
	return tr.kind.Connect(t, r)
}

// forEachSDKTransport runs test for each SDK, encoding and transport. The parameter "name" is
// different in each run, and can be part of a key or a user ID.
func forEachSDKTransport(t *testing.T, test func(t *testing.T, tr sdkTransport, name string)) {
	all := []sdkTransport{
		{testkit.CentrifugeSDKNamed("js-json"), "sse"},
		{testkit.CentrifugeSDKNamed("js-protobuf"), "http_stream"},
	}
	for _, kind := range testkit.CentrifugeSDKs() {
		all = append(all, sdkTransport{kind, "websocket"})
	}
	for _, tr := range all {
		name := tr.kind.Name + "-" + tr.name
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, tr, name)
		})
	}
}
