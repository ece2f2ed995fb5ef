package apps

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/coder/websocket"
	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

const (
	webhookSecret    = "whsec_YSBzZWNyZXQgb2YgdGhlIHRlc3RzIGZvciB3ZWJob29rcw=="
	newWebhookSecret = "whsec_YW5vdGhlciBzZWNyZXQgb2YgdGhlIHRlc3RzIGZvciB3ZWJob29rcw=="
	eventsKey        = "$gopush:events"
)

// webhookReceiver is a backend that receives webhooks. Like a real one, it ignores an event whose ID
// it has seen.
type webhookReceiver struct {
	t   *testing.T
	url string

	mu       sync.Mutex
	status   int
	requests []webhookRequest // all of them, including the refused ones
	events   []backendEvent
}

type webhookRequest struct {
	Headers map[string]string `json:"headers"`
	Body    string            `json:"body"`
}

type backendEvent struct{ ID, Type, Time, User, Key string }

func startWebhookReceiver(t *testing.T) *webhookReceiver {
	r := &webhookReceiver{t: t, status: http.StatusNoContent}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *webhookReceiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return // The node was killed.
	}
	var batch struct{ Events []backendEvent }
	if err := json.Unmarshal(body, &batch); err != nil {
		r.t.Errorf("the body %q: %v", body, err)
	}
	headers := map[string]string{}
	for name := range request.Header {
		headers[strings.ToLower(name)] = request.Header.Get(name)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, webhookRequest{headers, string(body)})
	for _, e := range batch.Events {
		if r.status == http.StatusNoContent && !slices.Contains(r.events, e) {
			r.events = append(r.events, e)
		}
	}
	w.WriteHeader(r.status)
}

// flags returns the flags of a node that sends to r, with the given grace period.
func (r *webhookReceiver) flags(grace string) []string {
	return userNodeFlags("--webhook.url", r.url, "--webhook.secret", webhookSecret, "--events-grace", grace)
}

func (r *webhookReceiver) answerWith(status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.status = status
}

func (r *webhookReceiver) allRequests() []webhookRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.requests)
}

// history returns the types of the events about a user or key, as in "user.online user.offline".
func (r *webhookReceiver) history(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var types []string
	for _, e := range r.events {
		if e.User+e.Key == name {
			types = append(types, e.Type)
		}
	}
	return strings.Join(types, " ")
}

// await waits until the history of each name is the wanted one.
func (r *webhookReceiver) await(want string, names ...string) {
	r.t.Helper()
	for _, name := range names {
		if !testkit.Poll(func() bool { return r.history(name) == want }) {
			r.t.Fatalf("the events of %.50q are %q, want %q", name, r.history(name), want)
		}
	}
}

// connectForEvents connects a user, who subscribes to the given keys, and returns the function that
// closes the connection.
func connectForEvents(t *testing.T, n *testkit.Node, user string, keys ...string) (disconnect func()) {
	t.Helper()
	claims := jwt.MapClaims{"sub": user}
	if keys != nil {
		claims["channels"] = keys
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	ctx := testkit.TimeoutContext(t)
	conn, _, err := websocket.Dial(ctx, "ws://"+n.Public[0]+"/connection/websocket", nil)
	if err != nil {
		t.Fatal(err)
	}
	disconnect = func() { _ = conn.CloseNow() }
	t.Cleanup(disconnect)
	if err := conn.Write(ctx, websocket.MessageText, []byte(`{"id":1,"connect":{"token":"`+token+`"}}`)); err != nil {
		t.Fatal(err)
	}
	if _, reply, err := conn.Read(ctx); err != nil || !strings.Contains(string(reply), `"connect"`) {
		t.Fatalf("connect as %.50q: %s, %v", user, reply, err)
	}
	go func() { // Answer pings, and the close frame of a drain.
		for {
			if _, _, err := conn.Read(t.Context()); err != nil {
				return
			}
			_ = conn.Write(t.Context(), websocket.MessageText, []byte("{}"))
		}
	}()
	return disconnect
}
