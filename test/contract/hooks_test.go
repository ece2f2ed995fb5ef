package contract

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
)

// hooks is a backend that answers the hooks of a node. It admits every user unless a test has
// asked it to refuse that user. A cookie "user=NAME" names the user.
type hooks struct {
	url        string
	brokenPath atomic.Value // the URL path whose requests get the status 500
	calls      sync.Map     // its keys are the data of all requests to the rpc hook, as JSON

	mu      sync.Mutex
	answers map[subject]hookAnswer
	holds   map[subject]*hold
}

// A subject is what a request to a hook is about.
type subject struct {
	hook string // connect, subscribe or publish
	name string // a user, or a key
}

type hookAnswer struct {
	isRefused bool
	expireAt  int64
	channels  []string
	allow     []string
}

// A hold delays the answer to one request. The answer is decided before the delay.
type hold struct {
	isAsked  atomic.Bool
	released chan struct{}
	release  func()
}

func startHooks(t *testing.T) *hooks {
	h := &hooks{answers: map[subject]hookAnswer{}, holds: map[subject]*hold{}}
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	h.url = server.URL
	return h
}

// set determines the answers about a user.
func (h *hooks) set(s subject, answer hookAnswer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.answers[s] = answer
}

// hold delays the next request about s, until it is released or the test ends.
func (h *hooks) hold(t *testing.T, s subject) *hold {
	d := &hold{released: make(chan struct{})}
	d.release = sync.OnceFunc(func() { close(d.released) })
	t.Cleanup(d.release)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.holds[s] = d
	return d
}

func (h *hooks) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request struct {
		User, Channel string
		Data          json.RawMessage
	}
	if r.URL.Path == h.brokenPath.Load() || json.NewDecoder(r.Body).Decode(&request) != nil {
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	hook, result := r.URL.Path[1:], map[string]any{}
	if cookie, err := r.Cookie("user"); err == nil && hook == "connect" {
		request.User, result["user"] = cookie.Value, cookie.Value
	}
	if hook == "rpc" {
		h.calls.Store(string(request.Data), true)
	}
	answer, d := h.decide(subject{hook, request.User}, subject{hook, request.Channel})
	if d != nil {
		d.isAsked.Store(true)
		<-d.released
	}
	if answer.expireAt != 0 {
		result["expire_at"] = answer.expireAt
	}
	if answer.channels != nil {
		result["channels"] = answer.channels
	}
	if answer.allow != nil {
		result["allow"] = answer.allow
	}
	body := map[string]any{"result": result}
	if answer.isRefused || request.User == "" && hook != "connect" {
		body = map[string]any{"error": map[string]any{"code": 403, "message": "refused"}}
	}
	_ = json.NewEncoder(w).Encode(body) // The node may have given up.
}

// decide returns the answer for a user, and the hold for that user or for the key, if there is one.
func (h *hooks) decide(user, key subject) (hookAnswer, *hold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, s := range []subject{key, user} {
		if d := h.holds[s]; d != nil {
			delete(h.holds, s)
			return h.answers[user], d
		}
	}
	return h.answers[user], nil
}
