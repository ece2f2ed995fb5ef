package hooks

import (
	"cmp"
	"errors"
	"strings"
)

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

// urlFor returns the URL to which r is sent, or "" if there is none.
func (s *Settings) urlFor(kind Kind, r *request) (url string) {
	switch own := &s.Namespaces.For(r.Channel).Hooks; kind {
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

// rpcURL returns the URL for the calls of method, or an error of Client.CheckMethod.
func (s *Settings) rpcURL(method string) (string, error) {
	url, longest := s.URLs[RPC], -1
	for prefix, other := range s.RPCURLs {
		if len(prefix) > longest && strings.HasPrefix(method, prefix) {
			url, longest = other, len(prefix)
		}
	}
	hasHook := s.URLs[RPC] != "" || len(s.RPCURLs) > 0
	switch {
	case hasHook && longest < 0 && s.Namespaces.NamesNamespace(method):
		return "", ErrMethod
	case url == "":
		return "", ErrNotSet
	}
	return url, nil
}
