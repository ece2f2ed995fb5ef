package config

import (
	"errors"
	"net"
	"net/url"
	"strings"

	"golang.org/x/net/idna"
)

var (
	errACMEAddress = errors.New("acme is only for public addresses without tls_cert or tls_client_ca")
	errACMEDomain  = errors.New("acme needs one host name, such as push.example.com")
)

// ParseDomain returns a host name as it appears in a certificate: in lower case, in ASCII, and
// without a final dot. It returns an error for anything else, such as a wildcard or an IP address.
func ParseDomain(text string) (string, error) {
	domain, err := idna.New(idna.MapForLookup(), idna.VerifyDNSLength(true)).ToASCII(strings.TrimSuffix(text, "."))
	dot := strings.LastIndexByte(domain, '.')
	if err != nil || dot < 0 || strings.Trim(domain[dot+1:], "0123456789") == "" {
		return "", errACMEDomain
	}
	return domain, nil
}

// checkACME checks what the addresses with ?acme=DOMAIN need.
func (c *Config) checkACME(add func(name, text string)) {
	if c.ACMEDirectory != "" && !isACMEDirectory(c.ACMEDirectory) {
		add("acme_directory", "must be the https:// URL of a CA's directory, such as "+LetsEncrypt)
	}
	for _, kind := range c.listeners() {
		for _, a := range kind.addresses {
			switch {
			case a.ACME == "":
			case kind.name != "public":
				add(kind.name, errACMEAddress.Error())
			case c.Store == "memory":
				add("store", "acme needs a durable store, because the CA limits how often a certificate can be ordered")
			case c.ACMEDirectory == "":
				add("acme_directory", "missing: acme needs acme_directory, such as "+LetsEncrypt+"; setting it accepts the CA's terms")
			}
		}
	}
}

// LetsEncrypt is the value of acme_directory for Let's Encrypt.
const LetsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// isACMEDirectory reports whether text is a URL with HTTPS, or with HTTP on this machine.
func isACMEDirectory(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.User != nil {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http" && Address{HostPort: net.JoinHostPort(u.Hostname(), "80")}.Loopback()
}
