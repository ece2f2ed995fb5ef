package config

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/base64"
	"net/mail"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// WebPushKey returns the key in webpush.private_key, or nil if the setting is empty or invalid. The
// format is that of the common Web Push libraries: 32 bytes in base64url.
func (c *Config) WebPushKey() *ecdsa.PrivateKey {
	raw, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(strings.TrimSpace(string(c.WebPushPrivateKey)), "="))
	if err != nil {
		return nil
	}
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw)
	if err != nil {
		return nil
	}
	return key
}

// checkWebPush validates the settings of Web Push.
func (c *Config) checkWebPush(add func(name, text string)) {
	switch {
	case c.WebPushContact == "" && c.WebPushPrivateKey != "":
		add("webpush.contact", "missing: webpush.private_key is set, but Web Push is off without a contact such as mailto:ops@example.com")
	case c.WebPushContact == "":
	case !isContact(c.WebPushContact):
		add("webpush.contact", "must be mailto:NAME@DOMAIN or https://DOMAIN/PATH; Apple's push service refuses other forms, and localhost")
	case len(c.WebPushServices) == 0:
		add("webpush.services", "is empty, so no browser could subscribe; the default is well-known")
	}
	if c.WebPushPrivateKey != "" && c.WebPushKey() == nil {
		add("webpush.private_key", "must be a private P-256 key of 43 characters (base64url); create one with: gopush webpush-key")
	}
	for _, service := range c.WebPushServices {
		if !isPushService(service) {
			add("webpush.services", strconv.Quote(service)+" is not well-known, HOST, *.DOMAIN, or one of the last two with :PORT; leave out https:// and the path")
		}
	}
}

// isContact reports whether text can be the claim "sub" of a VAPID token: RFC 8292, section 2.1.
func isContact(text string) bool {
	if address, isMail := strings.CutPrefix(text, "mailto:"); isMail {
		parsed, err := mail.ParseAddress(address)
		return err == nil && parsed.Address == address && !strings.HasSuffix(strings.ToLower(address), "@localhost")
	}
	u, err := url.Parse(text)
	return err == nil && strings.HasPrefix(text, "https://") && u.User == nil && u.Hostname() != "" && !strings.EqualFold(u.Hostname(), "localhost")
}

// A wildcard needs a domain of at least two labels, so that it cannot stand for a top-level domain.
var pushServiceHost = regexp.MustCompile(`^(\*\.[a-zA-Z0-9-]+\.)?([a-zA-Z0-9-]+\.)*[a-zA-Z][a-zA-Z0-9-]*$`)

// isPushService reports whether text is a valid element of webpush.services.
func isPushService(text string) bool {
	u, err := url.Parse("https://" + text)
	if err != nil || u.Host != text || strings.HasSuffix(text, ":") {
		return false
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || strconv.FormatUint(port, 10) != u.Port() || port == 0) {
		return false
	}
	if address, err := netip.ParseAddr(u.Hostname()); err == nil {
		return address.Is6() == strings.HasPrefix(text, "[")
	}
	return pushServiceHost.MatchString(u.Hostname())
}
