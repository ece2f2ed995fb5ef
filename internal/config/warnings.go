package config

import (
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"gopush/internal/base/charset"
)

// recommendedMinFreeBytes is the smallest min_free_bytes that causes no warning.
const recommendedMinFreeBytes Bytes = 64 << 20

// Warnings returns the settings whose values are valid but probably unintended.
func (c Config) Warnings() (found Mistakes) {
	for _, network := range c.TrustedProxies {
		if isWideNetwork(network) {
			found = append(found, Mistake{Setting: "trusted_proxies", Value: network.String(), Text: wideNetworkWarning(network)})
		}
	}
	if c.Auth == "none" && slices.ContainsFunc(c.Rules, Rule.limitsReaders) {
		found = append(found, Mistake{Setting: "rules", Text: `only Centrifuge clients follow them: with auth = "none", clients of other protocols may read all keys; set auth = "token" to protect them, or use a namespace, which applies to all protocols`})
	}
	if c.Store == "pebble" && c.MinFreeBytes > 0 && c.MinFreeBytes < recommendedMinFreeBytes {
		found = append(found, Mistake{Setting: "min_free_bytes", Value: c.MinFreeBytes.String(), Text: "to delete messages from a full disk, the store needs some of it: below " +
			recommendedMinFreeBytes.String() + ", the disk may have to be enlarged first"})
	}
	for _, s := range settings() {
		text, ok := s.value(&c).Interface().(string)
		// Skip paths that are not valid UTF-8, in which kong has replaced the invalid bytes with
		// U+FFFD.
		if !ok || strings.ContainsRune(text, utf8.RuneError) {
			continue
		}
		if s.holdsPublicKey() && isKeyText(text) {
			continue
		}
		problem := unexpandedWarning(text)
		if err := charset.CheckVisible(text); err != nil {
			problem = err.Error()
		}
		// The problem is a warning instead of an error, because the value may name a directory or
		// Redis prefix that already holds data.
		if problem != "" {
			found = append(found, Mistake{Setting: s.name, Value: formatValue(&c, s.name), Text: problem + ", unless data is stored under this name"})
		}
	}
	c.visitTexts(func(name, text string, isSecret bool) {
		isRepeated := func(m Mistake) bool { return m.Setting == name && strings.HasPrefix(m.Text, "nothing has replaced") }
		if reference := innerReference.FindString(text); reference != "" && !isSecret && !slices.ContainsFunc(found, isRepeated) {
			found = append(found, Mistake{Setting: name, Text: "nothing has replaced " + reference + "; write what it stands for"})
		}
	})
	found = append(found, c.AccessWarnings()...)
	found = append(found, c.loopbackWarnings()...)
	found = append(found, c.prefixWarnings()...)
	found = append(found, c.namespaceWarnings()...)
	found = append(found, c.pusherWarnings()...)
	found = append(found, c.secretWarnings()...)
	found = append(found, c.pemWarnings()...)
	found = append(found, c.webPushWarnings()...)
	found = append(found, c.registryWarnings()...)
	found = append(found, hostPortWarnings("redis.address", c.RedisAddress)...)
	found = append(found, hostPortWarnings("advertise_tcp", c.AdvertiseTCP)...)
	found = append(found, hostPortWarnings("advertise_ws", c.AdvertiseWS)...)
	for _, host := range c.AllowedHosts {
		if !isHost(host) {
			found = append(found, Mistake{Setting: "allowed_hosts", Value: host, Text: "no request has this host; write push.example.com, or push.example.com:6970, with commas between several"})
		}
	}
	return found
}

// visitTexts calls visit for each string in c, including those in lists and tables. The name is
// that of the setting, followed by the table's field or the API key if there is one.
func (c Config) visitTexts(visit func(name, text string, isSecret bool)) {
	for _, s := range settings() {
		visitTextsIn(s.name, s.value(&c), visit)
	}
}

func visitTextsIn(name string, v reflect.Value, visit func(name, text string, isSecret bool)) {
	v = reflect.Indirect(v)
	if !v.IsValid() || !v.CanInterface() {
		return
	}
	switch value := v.Interface().(type) {
	case string:
		visit(name, value, false)
	case Secret:
		visit(name, string(value), true)
	case APIKey:
		visit(name+" "+strconv.Quote(value.PrintableName()), value.Secret, true)
	case Header:
		visit(name, strings.TrimPrefix(value.Value, "Bearer "), true)
	case Namespace, PusherApp, PhoneApp:
		kind := tableKindOf(name)
		label, _ := maps.Collect(tableValues(v))[kind.label].(string)
		for _, field := range settingsOf(v.Type()) {
			visitTextsIn(kind.labelOf(label)+": "+field.name, v.FieldByIndex(field.Index), visit)
		}
	default:
		switch v.Kind() {
		case reflect.Slice:
			for i := range v.Len() {
				visitTextsIn(name, v.Index(i), visit)
			}
		case reflect.Struct:
			for _, field := range v.Fields() {
				visitTextsIn(name, field, visit)
			}
		}
	}
}

// hostPortWarnings warns about each unusable address in list. The other addresses may still
// work.
func hostPortWarnings(name string, list []string) (found Mistakes) {
	for _, hostPort := range list {
		if !isValidHostPort(hostPort) {
			found = append(found, Mistake{Setting: name, Value: hostPort, Text: "nobody can connect to it; " + hostPortMessage})
		}
	}
	return found
}

// prefixWarnings warns about policies for slow consumers whose prefix probably matches no key.
func (c Config) prefixWarnings() (found Mistakes) {
	for _, s := range c.SlowConsumers {
		if problem := diagnosePrefix(s.Prefix); problem != "" {
			found = append(found, Mistake{Setting: "slow_consumers", Value: strconv.Quote(s.Prefix), Text: problem})
		}
	}
	return found
}

// diagnosePrefix returns why prefix would not match the keys that it is meant for, or "".
func diagnosePrefix(prefix string) string {
	if strings.HasSuffix(prefix, "*") {
		return "it is for keys that begin so, with a *; leave the * out to mean all keys that begin with what is before it"
	}
	if err := charset.CheckSecret(prefix); err != nil {
		return "the prefix of keys: " + err.Error()
	}
	return ""
}

// isWideNetwork reports whether network is too large to hold only proxies.
func isWideNetwork(network netip.Prefix) bool { return network.Bits() < 8 }

func wideNetworkWarning(network netip.Prefix) string {
	senders := "much of the internet"
	if network.Bits() == 0 {
		senders = "everybody"
	}
	return senders + " may say which address a connection comes from; name the addresses of your proxies only, as 10.0.0.5/32"
}

// shellExpansion matches text that a shell would expand, such as ~ or $HOME. Some programs expand
// such text in their configuration files, but gopush does not.
var shellExpansion = regexp.MustCompile(`^~(/|$)|\$(\{|\()?[A-Za-z_]+`)

// unexpandedWarning returns a warning if text contains an unexpanded shell variable or command, and
// "" otherwise.
func unexpandedWarning(text string) string {
	if found := shellExpansion.FindString(text); found != "" {
		return "nothing has replaced " + found + "; write what it stands for"
	}
	return ""
}
