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
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/message"
	"gopush/internal/namespace"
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

// Settings configures the hooks. It must not be changed after it has been passed to a Client.
type Settings struct {
	URLs    [numKinds]string // by Kind; empty if the hook is not set
	Timeout time.Duration

	Namespaces *namespace.Table // may have other URLs for some keys; may be nil
	// RPCURLs replaces the URL of the hook RPC for the methods that begin with a prefix. If a URL
	// is empty, these methods cannot be called.
	RPCURLs map[string]string

	Forward []string    // names of the headers of a client's request that are passed to the backend
	Static  http.Header // headers of every request; they replace forwarded headers of the same name
	// ChecksOrigins means that the node admits only the application's own web pages. See
	// Client.Forwarded.
	ChecksOrigins bool

	// AdmitsByDefault means that an empty answer of the connect hook admits an anonymous client.
	AdmitsByDefault bool

	SendMeta bool // requests include Caller.Meta
	Binary   bool // requests always carry data in base64
	// MaxDataBytes is the size of the largest message. It determines how large an answer may be.
	MaxDataBytes int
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

	warnedOfOrigin atomic.Bool
	// refusedRefresh is the latest failure of a refresh hook that ended a client's access
	// (ErrUnauthorized). failedRefresh is the latest other failure, after which the client kept its
	// access.
	refusedRefresh, failedRefresh atomic.Pointer[streak]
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
		c.hooks[i].mu.Lock()
		c.hooks[i].streaks = map[string]streak{}
		c.hooks[i].mu.Unlock()
	}
}

// Has reports whether the hook is set. c may be nil.
func (c *Client) Has(kind Kind) bool { return c != nil && c.settings.Load().URLs[kind] != "" }

// Close closes the idle connections to the backend.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// The errors of Client.CheckMethod.
var (
	ErrNotSet = errors.New("no hook is set for the method")
	ErrMethod = errors.New("the method names a namespace that does not exist")
)

// HasFor reports whether the hook is set for key, by the node or by the key's namespace.
func (c *Client) HasFor(kind Kind, key string) bool {
	return c.settings.Load().urlFor(kind, &request{Channel: key}) != ""
}

// CheckMethod returns an error unless a hook gets the calls of method.
func (c *Client) CheckMethod(method string) error {
	_, err := c.settings.Load().rpcURL(method)
	return err
}

// urlFor returns the URL to which r is sent, or "" if there is none. A URL of the key's namespace
// takes precedence over that of the node.
func (s *Settings) urlFor(kind Kind, r *request) (url string) {
	own := &s.Namespaces.For(r.Channel).Hooks
	switch kind {
	case Subscribe:
		url = own.Subscribe
	case SubRefresh:
		url = own.SubRefresh
	case Publish:
		url = own.Publish
	case RPC:
		url, _ = s.rpcURL(r.Method)
		return url
	}
	return cmp.Or(url, s.URLs[kind])
}

// rpcURL returns the URL for the calls of method, or an error of Client.CheckMethod. The longest
// prefix in s.RPCURLs chooses the URL. Without such a prefix, the method goes to the common hook.
func (s *Settings) rpcURL(method string) (string, error) {
	url, longest := s.URLs[RPC], -1 // The length stays -1 if no prefix matches.
	for prefix, urlOfPrefix := range s.RPCURLs {
		if len(prefix) > longest && strings.HasPrefix(method, prefix) {
			url, longest = urlOfPrefix, len(prefix)
		}
	}

	hasAnyHook := s.URLs[RPC] != "" || len(s.RPCURLs) > 0
	namesUnknownNamespace := longest < 0 && s.Namespaces.NamesNamespace(method)
	if hasAnyHook && namesUnknownNamespace {
		return "", ErrMethod
	}
	if url == "" {
		return "", ErrNotSet
	}
	return url, nil
}
