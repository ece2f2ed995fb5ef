package config

import (
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Header is an HTTP header. Its text form is NAME:VALUE. It prints as NAME:***, because the value
// may be a secret.
type Header struct{ Name, Value string }

var errHeader = errors.New("a header is NAME:VALUE, such as X-Api-Key:abc; the value has no control characters")

// String returns the header with its value masked.
func (h Header) String() string { return h.Name + ":" + masked }

// GoString masks the value for %#v.
func (h Header) GoString() string { return h.String() }

// MarshalText implements encoding.TextMarshaler; the value is masked.
func (h Header) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. Its error does not quote the text.
func (h *Header) UnmarshalText(text []byte) error {
	name, value, found := strings.Cut(strings.TrimSpace(string(text)), ":")
	if !found || !isHeaderName(name) || !isHeaderValue(value) {
		return errHeader
	}
	*h = Header{name, strings.TrimSpace(value)}
	return nil
}

// isHeaderName reports whether name is a token: RFC 9110, section 5.6.2.
func isHeaderName(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool {
		return r <= ' ' || r > '~' || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r)
	})
}

func isHeaderValue(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// HookSecretHeader is the header in which hooks get the value of hooks.secret.
const HookSecretHeader = "Gopush-Secret"

// isReservedHeader reports whether a header describes the request to a hook itself, so that a
// client must not be able to set it.
func isReservedHeader(name string) bool {
	reserved := []string{
		HookSecretHeader, "Accept-Encoding", "Connection", "Content-Encoding", "Content-Length", "Content-Type", "Expect", "Host", "Transfer-Encoding", "Upgrade",
	}
	return slices.ContainsFunc(reserved, func(other string) bool { return strings.EqualFold(name, other) })
}

// checkHooks validates the settings of the hooks.
func (c *Config) checkHooks(add func(name, text string)) {
	for _, hook := range [][2]string{
		{"hooks.connect", c.HookConnect},
		{"hooks.refresh", c.HookRefresh},
		{"hooks.subscribe", c.HookSubscribe},
		{"hooks.sub_refresh", c.HookSubRefresh},
		{"hooks.publish", c.HookPublish},
		{"hooks.rpc", c.HookRPC},
	} {
		switch u, err := url.Parse(hook[1]); {
		case hook[1] == "":
		case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
			add(hook[0], "must be https://HOST/PATH, or http://HOST/PATH in a network that you trust")
		case u.User != nil:
			add(hook[0], "must not contain a user or password; use hooks.secret, or an Authorization header in hooks.static_headers")
		}
	}
	for _, name := range c.HookHeaders {
		if !isHeaderName(name) || isReservedHeader(name) {
			add("hooks.headers", strconv.Quote(name)+" is not the name of a header that can be passed on, such as Cookie")
		}
	}
	if !isHeaderValue(string(c.HookSecret)) {
		add("hooks.secret", "must not contain control characters, because it is sent in a header")
	}
	c.checkBackendClass(add)
}

// checkBackendClass reports the namespaces that leave a decision to a hook that is not set.
func (c *Config) checkBackendClass(add func(name, text string)) {
	isBackend := func(class *string) bool { return class != nil && *class == "backend" }
	for _, n := range c.Namespaces {
		if c.HookSubscribe == "" && (isBackend(n.Subscribe) || isBackend(n.History) || isBackend(n.Presence)) {
			add("hooks.subscribe", "missing: a namespace sets subscribe, history or presence to backend, so the node needs a URL to ask")
		}
		if c.HookPublish == "" && isBackend(n.Publish) {
			add("hooks.publish", "missing: a namespace sets publish to backend, so the node needs a URL to ask")
		}
	}
}
