// Package hooks asks the application's backend about clients: who they are, and whether they may
// subscribe or publish. It also passes their calls (RPCs) on. Requests and answers have the format
// of Centrifugo's HTTP proxy, so handlers that were written for Centrifugo work unchanged.
//
//	Client.Subscribe ─> wait for a slot of this hook ─> POST ─┬─ result
//	                                                          ├─ *Refusal: the backend said no
//	                                                          └─ ErrFailed: try again later
//
// A slot is the right to have one request in progress. Each hook has its own slots, so a handler
// that hangs delays only the clients that need it. One timeout covers the wait and the request.
// Requests are never repeated.
package hooks

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"gopush/internal/base/fair"
	"gopush/internal/base/pace"
	"gopush/internal/message"
)

// Kind identifies a hook.
type Kind uint8

const (
	Connect Kind = iota
	Refresh
	Subscribe
	SubRefresh
	Publish
	RPC
	numKinds
)

// String returns the name of the hook in settings and metrics.
func (k Kind) String() string {
	return [numKinds]string{"connect", "refresh", "subscribe", "sub_refresh", "publish", "rpc"}[k]
}

// Caller describes the connection that a request is about.
type Caller struct {
	Client    string // the connection's client ID
	Transport string // such as "websocket" or "sse"
	Protocol  string // "json" or "protobuf"; empty means "json"
	User      string
	Meta      string  // JSON from the connection token or the connect hook, or empty
	Headers   Headers // the result of Client.Forwarded for the connection's first request
	// the client's address; each address gets a fair share of a hook's concurrent requests
	Address fair.Address
}

// ErrFailed is wrapped by the error for a hook that gave no valid answer. The client may try again.
// The text of such an error names the cause but not the backend's address, so clients may see it.
var ErrFailed = errors.New("the backend did not answer")

// Refusal is the error for an answer with the JSON field "error" or "disconnect". Unless it is
// temporary, it wraps message.ErrToken.
type Refusal struct {
	Code       uint32
	Text       string // the message of an error, or the reason for disconnecting
	Disconnect bool   // the connection must be closed with Code
	Temporary  bool   // the client may try again
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("the backend refused with code %d: %q", r.Code, r.Text)
}

// Is makes errors.Is match ErrRefused, and message.ErrToken if r is not temporary.
func (r *Refusal) Is(target error) bool {
	if target == message.ErrToken {
		return !r.Temporary
	}
	return target == ErrRefused
}

// ErrUnauthorized matches the failure of a hook that has answered with the status 401 or 403.
var ErrUnauthorized = errors.New("not authorized")

// ErrRefused matches every *Refusal.
var ErrRefused = errors.New("the backend refused")

// Client calls the hooks. It is safe for concurrent use. The methods that are named after a hook
// block for up to Settings.Timeout. Their error wraps a *Refusal or ErrFailed.
type Client struct {
	// IsAppUser reports whether a user belongs to a Pusher app, so that Connect must not return
	// that user. It may be nil, and must be set before the first call.
	IsAppUser func(user string) bool

	settings atomic.Pointer[Settings]
	http     *http.Client
	log      *slog.Logger
	hooks    [numKinds]hook
	metrics  metrics

	warnedOfOrigin  atomic.Bool
	refreshFailures refreshFailures
}

// hook has the state of one kind of hook. It is kept by URL, so that a backend that hangs does not
// delay another one, and a backend that works does not hide one that fails.
type hook struct {
	failureLog pace.Throttle
	streaks    streaks
	served     servedCalls // only for the refresh hooks

	mu     sync.Mutex        // guards queues
	queues map[string]*queue // by URL
}

// New returns a Client with the given settings. If log is nil, nothing is logged.
func New(s Settings, log *slog.Logger) *Client {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	c := &Client{http: newHTTPClient(), log: log, metrics: newMetrics()}
	for i := range c.hooks {
		c.hooks[i].queues = map[string]*queue{}
	}
	c.Use(s)
	return c
}

// Use replaces the settings, and forgets the failures that Err reports. Calls in progress keep the
// old settings.
func (c *Client) Use(s Settings) {
	c.settings.Store(&s)
	for i := range c.hooks {
		c.hooks[i].streaks.forget()
	}
}

// Close closes the idle connections to the backend.
func (c *Client) Close() { c.http.CloseIdleConnections() }
