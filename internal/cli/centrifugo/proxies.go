package centrifugo

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
)

// proxy holds the paths of the options of one proxy, which gopush calls a hook.
type proxy struct {
	endpoint, timeout string
	common            string // begins the paths of http_headers, binary_encoding and include_connection_meta
	staticHeaders     string
}

// proxies holds what the translation knows about the proxies.
type proxies struct {
	names      []string // of the tables in the option proxies
	isGranular bool     // granular_proxy_mode of Centrifugo 5, which selects proxies by name
	used       []proxy
	hooks      *block
}

// proxyIn returns the proxy whose options are in the given section.
func (t *translation) proxyIn(section string) proxy {
	return proxy{section + "endpoint", section + "timeout", section, section + t.nameForVersion("static_http_headers", "http.static_headers")}
}

// proxyOf5 returns the proxy for an event in Centrifugo 5 without granular_proxy_mode.
func proxyOf5(event string) proxy {
	const prefix = only5 + "proxy_"
	return proxy{prefix + event + "_endpoint", prefix + event + "_timeout", prefix, prefix + "static_http_headers"}
}

// translateProxies translates the proxies that do not belong to a namespace of channels.
func (t *translation) translateProxies() {
	t.proxies = proxies{names: t.tables("proxies"), isGranular: t.isOn(only5 + "granular_proxy_mode"), hooks: t.newBlock("Hooks, which Centrifugo calls proxies")}
	b := t.proxies.hooks
	if url := t.connectionHook("connect"); url != "" {
		b.set("hooks.connect", url)
		if t.admitsAnonymous() {
			b.set("hooks.connect_default", "anonymous")
		}
	}
	b.setText("hooks.refresh", t.connectionHook("refresh"))
	t.translateRPC()
}

// connectionHook returns the URL for the event connect or refresh, or "" if it has no proxy.
func (t *translation) connectionHook(event string) string {
	section := "client.proxy." + event + "."
	switch {
	case t.proxies.isGranular:
		return t.useNamed(only5 + event + "_proxy_name")
	case t.version == 5 && t.text(proxyOf5(event).endpoint) != "":
		return t.use(proxyOf5(event), proxyOf5(event).endpoint)
	case t.isOn(section + "enabled"):
		return t.use(t.proxyIn(section), section+"enabled")
	}
	return ""
}

// channelHook returns the URL for an event in the namespace at section, or "" if it has no proxy.
func (t *translation) channelHook(section, event string) string {
	name := section + event + "_proxy_name"
	if t.version == 6 {
		return t.selectProxy(section+event+"_proxy_enabled", name, "channel.proxy."+event+".")
	}
	// In version 5, a name turns the proxy on, too.
	enabled := section + "proxy_" + event
	switch isOn, hasName := t.isOn(enabled), t.text(name) != ""; {
	case hasName && t.proxies.isGranular:
		return t.useNamed(name)
	case hasName:
		return t.use(proxyOf5(event), name)
	case isOn && t.proxies.isGranular:
		t.refuse("With granular_proxy_mode, the namespace must name its proxy in "+event+"_proxy_name.", enabled)
	case isOn:
		return t.use(proxyOf5(event), enabled)
	}
	return ""
}

// selectProxy returns the URL that a switch and a name select in Centrifugo 6, or "" if the switch
// is off. The proxy in defaultSection has the name "default".
func (t *translation) selectProxy(enabled, name, defaultSection string) string {
	isDefault := cmp.Or(t.text(name), "default") == "default"
	switch {
	case t.isOn(enabled) && isDefault:
		return t.use(t.proxyIn(defaultSection), enabled)
	case t.isOn(enabled):
		return t.useNamed(name)
	case !isDefault:
		t.advise(unusedProxy, name)
	}
	return ""
}

// useNamed is like use for the proxy whose name is in the option at path. It returns "" if that
// option is not set.
func (t *translation) useNamed(path string) string {
	name := t.text(path)
	if name == "" {
		return ""
	} else if !slices.Contains(t.proxies.names, name) {
		t.refuse("The option proxies has no proxy with this name.", path)
		return ""
	}
	return t.use(t.proxyIn("proxies["+name+"]."), path)
}

// use returns the URL of a proxy that the option at path selects, and records that it is in use.
func (t *translation) use(p proxy, path string) string {
	url := t.text(p.endpoint)
	if url == "" {
		t.refuse("The proxy has no endpoint. If a variable has it, set that variable and run the command again.", path)
	} else if !strings.HasPrefix(url, "http://") && !strings.HasPrefix(url, "https://") {
		t.refuse("gopush does not support gRPC, and clients must not get past this proxy. Let your backend answer over HTTP, "+
			"and put its http:// or https:// URL here.", p.endpoint)
	}
	if !slices.Contains(t.proxies.used, p) {
		t.proxies.used = append(t.proxies.used, p)
	}
	return url
}

const unusedProxy = "No event uses this proxy or this option, so it is left out. Nothing to do."

// translateProxyOptions translates the options of the proxies that are in use. In gopush, all hooks
// share these settings.
func (t *translation) translateProxyOptions() {
	if b := t.proxies.hooks; len(t.proxies.used) > 0 {
		timeouts := t.perProxy("longest timeout", func(p proxy) (time.Duration, string) { return cmp.Or(t.duration(p.timeout), time.Second), p.timeout })
		b.set("hooks.timeout", t.clamp(slices.Max(timeouts), 10*time.Millisecond, time.Minute, t.proxies.used[slices.Index(timeouts, slices.Max(timeouts))].timeout).String())
		t.translateHeaders(b)
		if slices.Contains(t.switches("include_connection_meta", "meta of the connection"), true) {
			b.set("hooks.include_meta", true)
		}
		if slices.Contains(t.switches("binary_encoding", "data as b64data"), true) {
			b.set("hooks.binary", true)
		}
	}
	for _, p := range t.proxies.used {
		t.advise("gopush does not pass on the headers that an SDK sends in its connect command. Send such values in the client's data.", p.common+"emulated_headers")
		t.advise("gopush treats every status other than 200 as a temporary error. Let the backend answer 200 with an error or a disconnect.",
			p.common+"http.status_to_code_transforms", p.common+"http_status_to_code_transforms", p.common+"http_status_code_transforms")
		t.advise("gopush verifies hooks with the system's CA certificates, and sends no client certificate. Add your CA to the system's, and use hooks.secret.",
			p.common+"http.tls.*")
	}
	t.advise(unusedProxy, "client.proxy.connect.*", "client.proxy.refresh.*", "channel.proxy.*", "rpc.proxy.*", "proxies[*",
		only5+"proxy_*", only5+"connect_proxy_name*", only5+"refresh_proxy_name*", only5+"rpc_proxy_name*")
}

// perProxy returns the value that read finds for each proxy in use. If the values differ, it notes
// that all hooks get the same one, which the argument "shared" describes.
func (t *translation) perProxy[T comparable](shared string, read func(proxy) (value T, path string)) (values []T) {
	var paths []string
	for _, p := range t.proxies.used {
		value, path := read(p)
		values, paths = append(values, value), append(paths, path)
	}
	if slices.ContainsFunc(values, func(value T) bool { return value != values[0] }) {
		t.advise("The proxies differ in this option, but in gopush every hook gets the "+shared+". Check that this suits each handler.", paths...)
	}
	return values
}

// switches returns the value of a boolean option for each proxy in use.
func (t *translation) switches(option, shared string) []bool {
	return t.perProxy(shared, func(p proxy) (bool, string) { return t.isOn(p.common + option), p.common + option })
}

// translateHeaders translates the headers that hooks get from clients and from the node.
func (t *translation) translateHeaders(b *block) {
	passed, static := map[string]bool{}, map[string]string{}
	t.perProxy("client's headers that any proxy got", func(p proxy) (string, string) {
		own := map[string]bool{}
		for _, name := range t.texts(p.common + "http_headers") {
			name = http.CanonicalHeaderKey(name)
			if slices.Contains(strings.Fields(reservedHeaders), name) {
				t.advise("gopush does not pass on the header "+name+". Check that the handlers work without it.", p.common+"http_headers")
			} else {
				own[name], passed[name] = true, true
			}
		}
		return strings.Join(slices.Sorted(maps.Keys(own)), " "), p.common + "http_headers"
	})
	t.perProxy("static headers of all proxies", func(p proxy) (string, string) {
		own := t.headers(p.staticHeaders)
		for name, value := range own {
			name = http.CanonicalHeaderKey(name)
			if other, ok := static[name]; ok && other != value {
				t.refuse("The proxies have different values for the header "+name+", but all hooks of gopush get the same headers. "+
					"Give each value a header of its own.", p.staticHeaders)
			}
			static[name] = value
			if passed[name] {
				t.advise("Centrifugo prefers a client's header "+name+" to the static one, but gopush always sends the static one, to every hook. "+
					"If a handler needs the client's value, remove the header from hooks.static_headers or rename it there.", p.staticHeaders)
			}
		}
		return strings.Join(slices.Sorted(maps.Keys(own)), " "), p.staticHeaders
	})
	b.set("hooks.headers", slices.Sorted(maps.Keys(passed)))
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(static)) {
		lines = append(lines, name+":"+static[name])
	}
	if len(lines) > 0 {
		b.set("hooks.static_headers", lines)
	}
}

// reservedHeaders lists the headers that describe the request to a hook itself. gopush refuses them
// in hooks.headers.
const reservedHeaders = "Accept-Encoding Connection Content-Encoding Content-Length Content-Type Expect Gopush-Secret Host Transfer-Encoding Upgrade"
