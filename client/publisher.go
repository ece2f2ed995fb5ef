package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"gopush/internal/message"
)

// maxResponseBytes limits the size of a response. Each result of a batch takes 100 to 600 bytes.
const maxResponseBytes = 64 << 20

// LiveOnly is the Expire value for a message that is not stored. Such a message reaches only the
// clients that are connected when it is pushed.
const LiveOnly time.Duration = -1

// NoWake is the WakeAfter value for a message that wakes nobody, even if its namespace sets
// wake_after.
const NoWake time.Duration = -1

// PublisherConfig describes the server to push to. The zero value selects a node on this machine
// with default settings.
type PublisherConfig struct {
	// Addr is an admin listener of a node. The default is "http://127.0.0.1:6970".
	//
	// For a cluster, give a comma-separated list of addresses. Every node accepts every push. If a
	// node does not respond or cannot store messages now, the Publisher tries the next address.
	Addr string
	// APIKey is the secret of an API key, if the server requires one (its setting api_keys).
	APIKey string
	// TLS configures https:// connections. If it is nil, the system's CAs are trusted. The
	// Publisher does not modify it, and ignores it if HTTPClient is set.
	TLS *tls.Config
	// HTTPClient sends the requests. It should not follow redirects. The default is a client
	// without a timeout, whose requests are limited by the context of each call.
	HTTPClient *http.Client

	// RetryFor is how long a failed push of a stored message is retried, unless its context ends
	// first. Zero means 30 s. If RetryFor is negative, each push is sent once, and has an
	// idempotency key only if you set one.
	RetryFor time.Duration
	// TryTimeout is how long each attempt waits for a response, if the call can be retried. Zero
	// means 10 s.
	TryTimeout time.Duration
	// Backoff returns the pause after each round in which all addresses have failed. Its argument
	// counts the rounds from 0. The time that a server asks for in Retry-After is added to the
	// pause. If Backoff is nil, the pause is a random time below a limit that doubles from 100 ms
	// to 30 s (full jitter).
	Backoff func(attempt int) time.Duration
}

// Publisher pushes messages and manages tokens. Several goroutines may use it at the same time.
type Publisher struct {
	bases     []*url.URL
	addrIndex atomic.Uint32 // index in bases of the next address to try, modulo len(bases)
	apiKey    string
	http      *http.Client

	// If retryFor is negative, there are no retries, and attempts have no timeout.
	retryFor, tryTimeout time.Duration
	backoff              func(attempt int) time.Duration
}

// NewPublisher returns a Publisher, or an error if cfg is invalid. It does not connect.
func NewPublisher(cfg PublisherConfig) (*Publisher, error) {
	p := &Publisher{apiKey: cfg.APIKey, http: cfg.HTTPClient, backoff: cfg.Backoff}
	for addr := range strings.SplitSeq(cmp.Or(cfg.Addr, "http://127.0.0.1:6970"), ",") {
		base, err := parseBase(strings.TrimSpace(addr), cfg.Addr)
		if err != nil {
			return nil, err
		}
		p.bases = append(p.bases, base)
	}
	if p.http == nil {
		p.http = newHTTPClient(cfg.TLS)
	}
	if p.backoff == nil {
		p.backoff = func(attempt int) time.Duration { return fullJitter(attempt, mathrand.N[time.Duration]) }
	}
	p.retryFor = cmp.Or(cfg.RetryFor, defaultRetryFor)
	if p.retryFor > 0 {
		p.tryTimeout = cmp.Or(cfg.TryTimeout, defaultTryTimeout)
	}
	return p, nil
}

// parseBase parses one address. The parameter "all" is the whole list of addresses, which error
// messages quote.
func parseBase(addr, all string) (*url.URL, error) {
	base, err := url.Parse(addr)
	if err != nil {
		return nil, fmt.Errorf("publisher address %q: %w", redact(all), parseError(all, err))
	}
	if (base.Scheme != "http" && base.Scheme != "https") || base.Host == "" || base.RawQuery != "" || base.Fragment != "" {
		return nil, fmt.Errorf("publisher address %q: want http://HOST:PORT or https://HOST:PORT", redact(all))
	}
	base.Path = cmp.Or(base.Path, "/")
	return base, nil
}

// newHTTPClient returns the default HTTP client of a Publisher. The client allows many idle
// connections to one host, so that each concurrent caller can reuse a connection.
func newHTTPClient(tlsConfig *tls.Config) *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if tlsConfig != nil {
		transport.TLSClientConfig = tlsConfig.Clone()
	}
	transport.MaxIdleConnsPerHost = transport.MaxIdleConns
	return &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Push is one message to push.
type Push struct {
	Key     string
	Payload []byte
	// Expire is how long the message is stored for clients that are offline, rounded up to whole
	// seconds. Zero means the server's default. With LiveOnly, the message is not stored.
	Expire time.Duration
	// IdempotencyKey identifies the push. If a push to the same Key is repeated with the same
	// idempotency key, even by another process, the message is stored once. The server remembers
	// the idempotency key for its idempotency_window, 1 day by default.
	//
	// The value has 1 to 255 bytes of UTF-8 without control characters. If it is empty, each stored
	// message gets a random idempotency key, unless Once is set.
	IdempotencyKey string
	// Once disables retries for this push.
	Once bool
	// WakeAfter is the time within which users must acknowledge the message, rounded up to whole
	// seconds. For those who do not, the backend gets the event message.unacknowledged, and browsers
	// get a Web Push notification. Zero means the wake_after of the key's namespace. See also NoWake.
	WakeAfter time.Duration
}

// PushOption is an option of Publisher.Push.
type PushOption func(*Push)

// Expire sets how long a message is stored for clients that are offline, see Push.Expire.
func Expire(d time.Duration) PushOption { return func(p *Push) { p.Expire = d } }

// IdempotencyKey sets the idempotency key of a push, see Push.IdempotencyKey.
func IdempotencyKey(key string) PushOption { return func(p *Push) { p.IdempotencyKey = key } }

// WakeAfter sets the time within which users must acknowledge a message, see Push.WakeAfter.
func WakeAfter(d time.Duration) PushOption { return func(p *Push) { p.WakeAfter = d } }

// Once disables retries for a push, see Push.Once.
func Once() PushOption { return func(p *Push) { p.Once = true } }

// Receipt is the server's acknowledgment of a push.
type Receipt struct {
	ID string `json:"id"` // ID is the message ID, such as "1797964219429-7236".
	// Stored means that the message is stored for clients that are offline, and survives a crash of
	// the server.
	Stored bool `json:"stored"`
	// Subscribers is the number of connections that the message was sent to. It is 0 for a
	// duplicate.
	Subscribers int `json:"subscribers"`
	// Duplicate means that a push with the same idempotency key was stored before. ID is then the
	// ID of that message.
	Duplicate bool `json:"duplicate"`
}

// Push pushes payload, which may be any bytes, to key. It retries the push of a stored message
// until the server acknowledges or refuses it, ctx ends, or PublisherConfig.RetryFor has passed.
// The message is stored once.
//
// If the server refuses the push, the error is an *Error. After any other error, and if
// Error.Unknown returns true, the message may have been stored: push it again with the same
// idempotency key.
func (p *Publisher) Push(ctx context.Context, key string, payload []byte, options ...PushOption) (Receipt, error) {
	push := Push{Key: key, Payload: payload}
	for _, option := range options {
		option(&push)
	}
	if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
		return Receipt{}, fmt.Errorf("push: %w", err)
	}
	p.prepare(&push)
	var receipt Receipt
	try := func(ctx context.Context, base *url.URL) error {
		return p.call(ctx, request{url: pushURL(base, &push), contentType: "application/octet-stream", idempotencyKey: push.IdempotencyKey, body: payload}, &receipt)
	}
	if err := p.send(ctx, push.isRetryable(), try); err != nil {
		return Receipt{}, fmt.Errorf("push to %q: %w", key, err)
	}
	return receipt, nil
}

// prepare gives the push a random idempotency key if it needs one: that is, if it has none yet, its
// message is to be stored, and it may be retried. If the Publisher has retries disabled, prepare
// sets push.Once.
func (p *Publisher) prepare(push *Push) {
	if p.retryFor < 0 {
		push.Once = true
	}
	if push.IdempotencyKey == "" && !push.Once && push.Expire >= 0 {
		push.IdempotencyKey = newIdempotencyKey()
	}
}

// isRetryable reports whether push may be retried. Publisher.prepare must have been called for it.
func (push *Push) isRetryable() bool { return !push.Once && push.IdempotencyKey != "" }

// send calls the function "try". If isRetryable is true, it repeats the call after temporary
// errors.
func (p *Publisher) send(ctx context.Context, isRetryable bool, try func(context.Context, *url.URL) error) error {
	if !isRetryable {
		return p.tryOnce(ctx, 0, try)
	}
	return p.retry(ctx, try)
}

// wholeSeconds rounds Push.Expire or Push.WakeAfter up to seconds, as the server expects them. It
// returns nil for the server's default.
func wholeSeconds(d time.Duration) *int64 {
	if d == 0 {
		return nil
	}
	s := int64(max(0, d) / time.Second)
	if d%time.Second > 0 {
		s++
	}
	return &s
}

func pushEndpoint(base *url.URL) *url.URL { return base.JoinPath("v1/push") }

// withKey appends key to the path of u. It percent-encodes the key, so that keys such as "a/b", "."
// and ".." are not interpreted as paths.
func withKey(u *url.URL, key string) *url.URL {
	encoded := strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
	u.RawPath = u.EscapedPath() + "/" + encoded
	u.Path += "/" + key
	return u
}

func pushURL(base *url.URL, push *Push) *url.URL {
	u := withKey(pushEndpoint(base), push.Key)
	var parameters []string
	if s := wholeSeconds(push.Expire); s != nil {
		parameters = append(parameters, "expire="+strconv.FormatInt(*s, 10))
	}
	if s := wholeSeconds(push.WakeAfter); s != nil {
		parameters = append(parameters, "wake_after="+strconv.FormatInt(*s, 10))
	}
	u.RawQuery = strings.Join(parameters, "&")
	return u
}

// request describes an HTTP request to a server.
type request struct {
	method         string // POST if empty
	url            *url.URL
	contentType    string
	idempotencyKey string // optional
	body           []byte
}

// call sends the request and decodes the JSON response into the value that out points to. If the
// status is not 200, it returns an *Error.
func (p *Publisher) call(ctx context.Context, r request, out any) error {
	req, err := http.NewRequestWithContext(ctx, cmp.Or(r.method, http.MethodPost), r.url.String(), bytes.NewReader(r.body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", r.contentType)
	if r.idempotencyKey != "" {
		req.Header.Set("Idempotency-Key", r.idempotencyKey)
	}
	// Move the URL's credentials into a header, because net/http would otherwise include the user
	// name in its errors.
	if user := req.URL.User; user != nil {
		password, _ := user.Password()
		req.SetBasicAuth(user.Username(), password)
		req.URL.User = nil
	}
	if p.apiKey != "" {
		req.Header.Set("Authorization", "Bearer "+p.apiKey)
	}
	resp, err := p.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return newError(resp, response)
	}
	if err := json.Unmarshal(response, out); err != nil {
		return fmt.Errorf("%w: answer: %w", errProtocol, err)
	}
	return nil
}
