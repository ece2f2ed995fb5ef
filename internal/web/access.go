package web

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"gopush/internal/auth"
	"gopush/internal/fair"
	"gopush/internal/trust"
	"gopush/internal/wire/http1"
	"gopush/internal/wire/proxy"
)

// guard is the credential that a route needs.
type guard int

const (
	open    guard = iota // anybody
	keyed                // an API key with the right for it; on loopback any local program
	trusted              // as keyed, or a trusted network: legacy admin paths
)

// The paths for which an API key needs fewer rights than auth.Admin.
var (
	pushPaths = []string{"/v1/push", "/v1/push/{key}", "/1/admin/push/private", "/1/admin/push/mprivate", "/admin/push"}
	readPaths = []string{ // GET and HEAD
		"/readyz", "/metrics", "/stat", "/loglevel", "/v1/keys/{key}", "/v1/drain", "/v1/cluster", "/v1/cluster/owner",
		connectionsPath, statusPath, statsPath, liveStatsPath, keysPath, groupsPath, connectionsOfKeyPath, whyPath, auditPath,
	}
)

// rightFor returns the right that an API key needs for a request; "": none. A path that is in no list needs auth.Admin, so a new one is closed until
// somebody decides otherwise.
func rightFor(method, pattern string) string {
	switch {
	case pattern == mePath:
		return ""
	case slices.Contains(pushPaths, pattern):
		return auth.Push
	case (method == http.MethodGet || method == http.MethodHead) && slices.Contains(readPaths, pattern):
		return auth.Read
	}
	return auth.Admin
}

// admit returns nil if g accepts a request, or the reason to refuse it. If the request has an API key, only the key counts. Without one, the caller
// must be a local program or in a trusted network. Web pages are refused there, too: a browser sends whatever any page asks for.
// docs/reference/http.md, "Access".
func (l *listener) admit(c caller, g guard) error {
	if g == open {
		return nil
	}
	s := l.cfg.Settings()
	if c.err != nil {
		return c.err
	}
	if key, sent := s.apiKey(&c); sent {
		return c.mayUse(key)
	}
	needsKey := c.from.NeedsKey()
	switch {
	case !needsKey && !s.local(c.host):
		return errHost
	case needsKey && c.proxied:
		return errProxied
	case needsKey && (g != trusted || !s.trusts(c.peer)):
		return errNoKey
	case !s.allowsOrigin(c, needsKey):
		return errOrigin
	}
	return nil
}

// apiKey returns the API key that c has sent, or nil if it has sent only wrong ones. Both headers
// are tried, because a single sign-on proxy may put a token of its own into Authorization.
func (s *Settings) apiKey(c *caller) (key *auth.APIKey, sent bool) {
	if !s.HadAPIKeys {
		return nil, false
	}
	for _, secret := range [...]string{http1.Bearer(c.authorization), c.apiKey} {
		if secret != "" && key == nil {
			key, sent = s.APIKeys.Find(secret), true
		}
	}
	return key, sent
}

// mayUse returns nil if key is one that has the right to do what c asks for.
func (c *caller) mayUse(key *auth.APIKey) error {
	if key == nil {
		return errWrongKey
	}
	right := auth.Push // an event loop has read the request: it pushes
	if c.route != "" {
		right = rightFor(c.method, c.route)
	}
	if right == "" {
		return nil
	}
	if err := key.May(right); err != nil {
		return &problem{Status: http.StatusForbidden, Code: "api_key_rights", Message: err.Error()}
	}
	return nil
}

// caller is what is known of the sender of a request. Header fields are "" if absent.
type caller struct {
	method, route string // "" if an event loop has read the request
	host          string
	from          trust.Caller
	peer          string // IP:PORT of the client, also behind trusted proxies
	proxied       bool   // a proxy that is not trusted forwarded the request
	err           error  // proxies name different clients
	authorization string
	apiKey        string // X-API-Key
	origin        string
	site          string // Sec-Fetch-Site
}

func (l *listener) callerOf(r *http.Request) caller {
	c := caller{
		method: r.Method, route: r.Pattern,
		host: r.Host, from: trust.FromContext(r.Context()).Behind(r.Header), peer: r.RemoteAddr,
		authorization: r.Header.Get("Authorization"), apiKey: r.Header.Get("X-API-Key"),
		origin: r.Header.Get("Origin"), site: r.Header.Get("Sec-Fetch-Site"),
	}
	l.cfg.Settings().lookBehindProxies(&c, r.Header)
	return c
}

// lookBehindProxies finds the client for which trusted proxies forwarded the request.
func (s *Settings) lookBehindProxies(c *caller, h http.Header) {
	from, _ := netip.ParseAddrPort(c.peer)
	peer := from.Addr().Unmap().WithZone("")
	client, forwarded, err := proxy.Client(peer, h, s.trustsProxy)
	switch {
	case err != nil:
		c.err = errDisagree
	case !forwarded:
	case !s.trustsProxy(peer):
		c.proxied = true
	case !client.IsValid():
		c.peer = "unknown"
	default:
		c.peer = netip.AddrPortFrom(client, 0).String()
	}
}

func (s *Settings) trustsProxy(a netip.Addr) bool {
	return slices.ContainsFunc(s.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(a) })
}

// address returns what c shares its part of what has a bound with.
func (c caller) address() fair.Address { return fair.AddressOfPeer(c.peer) }

// local reports whether host, as a request names it, is this machine. A page whose name was
// made to point here (DNS rebinding) still shows that name.
func (s *Settings) local(host string) bool {
	name := hostname(host)
	if name == "" || trust.IsLoopbackName(name) {
		return true // "": HTTP/1.0 without a Host, which no browser sends
	}
	return slices.ContainsFunc(s.AllowedHosts, func(allowed string) bool {
		return strings.EqualFold(allowed, name) || strings.EqualFold(allowed, host)
	})
}

// hostname returns host without port, brackets and final dot, in lower case.
func hostname(host string) string {
	u := url.URL{Host: host}
	return strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
}

// trusts reports whether the peer at addr, "IP:PORT", is in a trusted network.
func (s *Settings) trusts(addr string) bool {
	peer, err := netip.ParseAddrPort(addr)
	if err != nil {
		return false
	}
	ip := peer.Addr().Unmap().WithZone("")
	return slices.ContainsFunc(s.TrustedNetworks, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// allowsOrigin tells a request of a program, or of a page that may ask, from one that any
// other web page caused. Browsers send Origin with what changes something and with what a
// script reads, and Sec-Fetch-Site with everything else. Our own pages are known by their
// origin where the Host was looked at, as it is for callers that need no key.
func (s *Settings) allowsOrigin(c caller, needsKey bool) bool {
	if c.origin != "" {
		// Behind a proxy that rewrites Host, only the browser knows that the page comes from this
		// node, and it reports that in Sec-Fetch-Site. Browsers send this header only for https and
		// localhost, which DNS rebinding cannot imitate.
		ownPage := sameOrigin(c.origin, c.host) || c.site == "same-origin"
		return trust.HasOrigin(s.AdminOrigins, c.origin) || !needsKey && ownPage
	}
	return c.site != "cross-site" && c.site != "same-site"
}

// sameOrigin reports whether a page of origin was served under host.
func sameOrigin(origin, host string) bool {
	u, err := url.Parse(origin)
	return err == nil && u.Host != "" && strings.EqualFold(u.Host, host)
}
