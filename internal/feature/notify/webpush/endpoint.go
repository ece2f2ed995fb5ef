package webpush

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// The URL of an endpoint comes from a client. This file has the checks that keep a client from
// making the node send requests to servers other than push services.

// pushService is an element of the setting webpush.services.
type pushService struct {
	name string // in lower case, and without the default port
	host string // a name, an IP address, or "*." followed by a domain
	port string
	// mayBePrivate allows the host to resolve to an address that is not public. It is set only if
	// the operator has listed the full name of the host.
	mayBePrivate bool
}

// wellKnownHosts returns the hosts that the value "well-known" in webpush.services stands for.
func wellKnownHosts() []string {
	return []string{
		"fcm.googleapis.com",                // Chrome, and most browsers that are based on it
		"jmt17.google.com",                  // other builds of Chromium
		"updates.push.services.mozilla.com", // Firefox
		"*.push.apple.com",                  // Safari
		"*.notify.windows.com",              // Edge
	}
}

const httpsPort = "443"

// pushServices lists the allowed push services. Those with a wildcard come last.
type pushServices []pushService

// parseServices converts the setting webpush.services, which must be valid.
func parseServices(setting []string) pushServices {
	var all pushServices
	add := func(name string, isExplicit bool) {
		u := url.URL{Host: strings.TrimSuffix(strings.ToLower(name), ":"+httpsPort)}
		s := pushService{name: u.Host, host: u.Hostname(), port: cmp.Or(u.Port(), httpsPort)}
		s.mayBePrivate = isExplicit && !s.isWildcard()
		if !slices.ContainsFunc(all, func(other pushService) bool { return other.name == s.name }) {
			all = append(all, s)
		}
	}
	for _, name := range setting {
		if name != "well-known" {
			add(name, true)
		}
	}
	if slices.Contains(setting, "well-known") {
		for _, name := range wellKnownHosts() {
			add(name, false)
		}
	}
	// Sort the services, because the first match decides which queue an endpoint uses, and that
	// must not depend on the order in the setting. Descending order puts the wildcards last,
	// because "*" sorts before letters and digits.
	slices.SortFunc(all, func(a, b pushService) int { return strings.Compare(b.name, a.name) })
	return all
}

func (s pushService) isWildcard() bool { return strings.HasPrefix(s.host, "*.") }

var subdomains = regexp.MustCompile(`^[a-z0-9-]+(\.[a-z0-9-]+)*$`)

// matches reports whether the service has the given host, in lower case, and the given port.
func (s pushService) matches(host, port string) bool {
	if !s.isWildcard() {
		return host == s.host && port == s.port
	}
	front, isBelow := strings.CutSuffix(host, s.host[1:])
	return isBelow && port == s.port && subdomains.MatchString(front)
}

// endpoint is the URL of a subscription at an allowed push service.
type endpoint struct {
	url     string // must be kept secret, because it is what allows sending to the browser
	host    string // in lower case, and without the default port
	service string // the name of the pushService
}

const maxEndpointBytes = 2048

var (
	errEndpoint       = fmt.Errorf("the endpoint must be an https URL of at most %d ASCII characters, without a user, spaces or a fragment", maxEndpointBytes)
	errUnknownService = errors.New("the endpoint's push service is not in the setting webpush.services")
)

// parseEndpoint returns an error unless text is a URL of one of the services. It does no I/O.
func (all pushServices) parseEndpoint(text string) (endpoint, error) {
	if len(text) > maxEndpointBytes || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' || r == '\\' || r == '#' }) {
		return endpoint{}, errEndpoint
	}
	u, err := url.Parse(text)
	// The host must appear literally in the text. Percent-encoding could hide non-ASCII letters in
	// the host, and ToLower maps some of those letters to ASCII.
	if err != nil || u.Scheme != "https" || u.User != nil || u.Host == "" || !strings.HasPrefix(text[len("https://"):], u.Host) || strings.HasSuffix(u.Host, ":") {
		return endpoint{}, errEndpoint
	}
	u.Host = strings.TrimSuffix(strings.ToLower(u.Host), ":"+httpsPort)
	for _, s := range all {
		if s.matches(u.Hostname(), cmp.Or(u.Port(), httpsPort)) {
			return endpoint{url: u.String(), host: u.Host, service: s.name}, nil
		}
	}
	return endpoint{}, fmt.Errorf("%w: %.100q", errUnknownService, u.Host)
}

var errPrivateAddress = errors.New("the push service has an address that is not public; to allow that, list its full name in webpush.services")

// checkAddress returns an error unless the node may connect to the service at address, which is
// IP:PORT. It is called after the name has been resolved, right before each connection.
func (s pushService) checkAddress(address string) error {
	if s.mayBePrivate {
		return nil
	}
	if to, err := netip.ParseAddrPort(address); err != nil || !isPublic(to.Addr()) {
		return errPrivateAddress
	}
	return nil
}

var (
	globalIPv6 = netip.MustParsePrefix("2000::/3")
	nat64      = netip.MustParsePrefix("64:ff9b::/96")

	// specialNetworks are the networks for special purposes (RFC 6890) that the methods of
	// netip.Addr do not know.
	specialNetworks = []netip.Prefix{
		netip.MustParsePrefix("0.0.0.0/8"),
		netip.MustParsePrefix("100.64.0.0/10"), // carrier-grade NAT
		netip.MustParsePrefix("192.0.0.0/24"),
		netip.MustParsePrefix("192.0.2.0/24"),
		netip.MustParsePrefix("198.18.0.0/15"),
		netip.MustParsePrefix("198.51.100.0/24"),
		netip.MustParsePrefix("203.0.113.0/24"),
		netip.MustParsePrefix("240.0.0.0/4"),
		netip.MustParsePrefix("2001::/23"), // includes Teredo, which embeds IPv4 addresses
		netip.MustParsePrefix("2001:db8::/32"),
		netip.MustParsePrefix("2002::/16"), // 6to4, which also embeds IPv4 addresses
	}
)

// isPublic reports whether a is an address on the internet.
func isPublic(a netip.Addr) bool {
	// A NAT64 address embeds an IPv4 address, so check that address.
	a = a.Unmap()
	if nat64.Contains(a) {
		a = netip.AddrFrom4([4]byte(a.AsSlice()[12:]))
	}
	isSpecial := slices.ContainsFunc(specialNetworks, func(p netip.Prefix) bool { return p.Contains(a) })
	return a.IsGlobalUnicast() && !a.IsPrivate() && !isSpecial && (a.Is4() || globalIPv6.Contains(a))
}
