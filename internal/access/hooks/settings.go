package hooks

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"gopush/internal/namespace"
)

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

// Has reports whether the hook is set. c may be nil.
func (c *Client) Has(kind Kind) bool { return c != nil && c.settings.Load().URLs[kind] != "" }

// HasFor reports whether the hook is set for key, by the node or by the key's namespace.
func (c *Client) HasFor(kind Kind, key string) bool {
	return c.settings.Load().urlFor(kind, &request{Channel: key}) != ""
}

// The errors of Client.CheckMethod.
var (
	ErrNotSet = errors.New("no hook is set for the method")
	ErrMethod = errors.New("the method names a namespace that does not exist")
)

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
	url, hasPrefix := s.urlOfLongestPrefix(method)
	if !hasPrefix {
		// If namespaces have the separator ":", the common hook gets "buy", but not "shop:buy".
		// Without an entry for "shop:", that namespace counts as unknown.
		hasAnyHook := s.URLs[RPC] != "" || len(s.RPCURLs) > 0
		if hasAnyHook && s.Namespaces.NamesNamespace(method) {
			return "", ErrMethod
		}
		url = s.URLs[RPC]
	}

	if url == "" {
		return "", ErrNotSet
	}
	return url, nil
}

// urlOfLongestPrefix returns the entry of s.RPCURLs for method, and reports whether there is one.
func (s *Settings) urlOfLongestPrefix(method string) (url string, isFound bool) {
	var longest string
	for prefix := range s.RPCURLs {
		if strings.HasPrefix(method, prefix) && len(prefix) >= len(longest) {
			longest, isFound = prefix, true
		}
	}
	return s.RPCURLs[longest], isFound
}
