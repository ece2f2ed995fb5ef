package config

import (
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"gopush/internal/access/jwtkey"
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

// PrefixURL assigns a URL to the names that begin with Prefix. Its text form is PREFIX=URL. Both
// may be empty. The URL is printed without the parts that may be secret.
type PrefixURL struct{ Prefix, URL string }

// String returns the text form of p, with the secret parts of the URL masked.
func (p PrefixURL) String() string {
	if p.URL == "" {
		return p.Prefix + "="
	}
	return p.Prefix + "=" + jwtkey.RedactURL(p.URL)
}

// MarshalText implements encoding.TextMarshaler; the secret parts of the URL are masked.
func (p PrefixURL) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *PrefixURL) UnmarshalText(text []byte) error {
	prefix, address, found := strings.Cut(string(text), "=")
	if !found {
		return errors.New("must be PREFIX=URL, such as billing:=http://127.0.0.1:3001/rpc")
	}
	*p = PrefixURL{prefix, strings.TrimSpace(address)}
	return nil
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
		checkHookURL(hook[0], hook[1], add)
	}
	for _, route := range c.HookRPCByPrefix {
		checkHookURL("hooks.rpc_by_prefix", route.URL, add)
	}
	for _, n := range c.Namespaces {
		label := namespaceLabel(valueOrZero(n.Prefix))
		checkHookURL(label+": subscribe_hook", valueOrZero(n.SubscribeHook), add)
		checkHookURL(label+": publish_hook", valueOrZero(n.PublishHook), add)
		checkHookURL(label+": sub_refresh_hook", valueOrZero(n.SubRefreshHook), add)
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

// checkHookURL validates the URL in the named setting. The URL may be empty.
func checkHookURL(name, address string, add func(name, text string)) {
	switch u, err := url.Parse(address); {
	case address == "":
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		add(name, "must be https://HOST/PATH, or http://HOST/PATH in a network that you trust")
	case u.User != nil:
		add(name, "must not contain a user or password; use hooks.secret, or an Authorization header in hooks.static_headers")
	}
}

// checkBackendClass reports the namespaces that leave a decision to a hook that is not set.
func (c *Config) checkBackendClass(add func(name, text string)) {
	isBackend := func(class *string) bool { return class != nil && *class == "backend" }
	table := c.NamespaceTable()
	for _, n := range c.Namespaces {
		own := table.For(valueOrZero(n.Prefix)).Hooks
		if c.HookSubscribe+own.Subscribe == "" && (isBackend(n.Subscribe) || isBackend(n.History) || isBackend(n.Presence)) {
			add("hooks.subscribe", "missing: a namespace sets subscribe, history or presence to backend, so the node needs a URL to ask")
		}
		if c.HookPublish+own.Publish == "" && isBackend(n.Publish) {
			add("hooks.publish", "missing: a namespace sets publish to backend, so the node needs a URL to ask")
		}
	}
}
