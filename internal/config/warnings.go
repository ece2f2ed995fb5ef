package config

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"gopush/internal/charset"
)

// widest is the shortest prefix length in trusted_proxies that causes no warning.
const widest = 8

// leastFree is the smallest min_free_bytes that causes no warning.
const leastFree Bytes = 64 << 20

// Warnings returns the settings whose values are valid but probably unintended.
func (c Config) Warnings() (found Mistakes) {
	for _, network := range c.TrustedProxies {
		if network.Bits() < widest {
			found = append(found, Mistake{Setting: "trusted_proxies", Value: network.String(), Text: textWidth(network)})
		}
	}
	if c.Auth == "none" && slices.ContainsFunc(c.Rules, Rule.limitsReaders) {
		found = append(found, Mistake{Setting: "rules", Text: "only Centrifuge clients follow them: with auth = none, clients of other protocols may read all keys; set auth = token to protect them"})
	}
	if c.Store == "pebble" && c.MinFreeBytes > 0 && c.MinFreeBytes < leastFree {
		found = append(found, Mistake{Setting: "min_free_bytes", Value: c.MinFreeBytes.String(), Text: "to delete messages from a full disk, the store needs some of it: below " +
			leastFree.String() + ", the disk may have to be enlarged first"})
	}
	for _, s := range settings() {
		text, ok := s.of(&c).Interface().(string)
		// kong puts U+FFFD into paths that are not valid UTF-8.
		if !ok || strings.ContainsRune(text, utf8.RuneError) {
			continue
		}
		if s.name == "jwt.public_key" && isKeyText(text) {
			continue
		}
		odd := textOfVariable(text)
		if err := charset.CheckVisible(text); err != nil {
			odd = err.Error()
		}
		// This is only a warning, because data may already be stored under this name.
		if odd != "" {
			found = append(found, Mistake{Setting: s.name, Value: valueOf(&c, s.name), Text: odd + ", unless data is stored under this name"})
		}
	}
	found = append(found, c.AccessWarnings()...)
	found = append(found, c.warningsOfPrefixes()...)
	found = append(found, c.warningsOfSecrets()...)
	found = append(found, c.warningsOfPEM()...)
	found = append(found, warningsOfHostPorts("redis.address", c.RedisAddress)...)
	found = append(found, warningsOfHostPorts("advertise_tcp", c.AdvertiseTCP)...)
	found = append(found, warningsOfHostPorts("advertise_ws", c.AdvertiseWS)...)
	for _, host := range c.AllowedHosts {
		if !isHost(host) {
			found = append(found, Mistake{Setting: "allowed_hosts", Value: host, Text: "no request has this host; write push.example.com, or push.example.com:6970, with commas between several"})
		}
	}
	return found
}

// warningsOfHostPorts warns about each unusable address in list. The other addresses may still
// work.
func warningsOfHostPorts(name string, list []string) (found Mistakes) {
	for _, hostPort := range list {
		if !isReachable(hostPort) {
			found = append(found, Mistake{Setting: name, Value: hostPort, Text: "nobody can connect to it; " + eachHostPort})
		}
	}
	return found
}

// warningsOfPrefixes warns about rules and policies whose prefix probably matches no key, so that
// they would have no effect.
func (c Config) warningsOfPrefixes() (found Mistakes) {
	add := func(setting, prefix string) {
		odd := ""
		if strings.HasSuffix(prefix, "*") {
			odd = "it is for keys that begin so, with a *; leave the * out to mean all keys that begin with what is before it"
		} else if err := charset.CheckSecret(prefix); err != nil {
			odd = "the prefix of keys: " + err.Error()
		}
		if odd != "" {
			found = append(found, Mistake{Setting: setting, Value: strconv.Quote(prefix), Text: odd})
		}
	}
	for _, r := range c.Rules {
		add("rules", r.Prefix)
	}
	for _, s := range c.SlowConsumers {
		add("slow_consumers", s.Prefix)
	}
	return found
}

func textWidth(network netip.Prefix) string {
	who := "much of the internet"
	if network.Bits() == 0 {
		who = "everybody"
	}
	return who + " may say which address a connection comes from; name the addresses of your proxies only, as 10.0.0.5/32"
}

// variable matches text that a shell would expand, as some programs do in their configuration
// files.
var variable = regexp.MustCompile(`^~(/|$)|\$(\{|\()?[A-Za-z_]+`)

// textOfVariable returns a warning if text contains an unexpanded shell variable or command, and ""
// otherwise.
func textOfVariable(text string) string {
	if found := variable.FindString(text); found != "" {
		return "nothing has replaced " + found + "; write what it stands for"
	}
	return ""
}
