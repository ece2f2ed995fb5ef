package apps

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"
	"go.yaml.in/yaml/v4"
)

// modelAPIKey is too short for gopush's defaults, as the keys of many example apps are.
const modelAPIKey = "api-key"

// dice makes the random choices of one case.
type dice struct{ *rand.Rand }

// oneIn reports true with the probability 1/n.
func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func pickOne[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

func randomModelConfig(d dice, version int) *modelConfig {
	c := &modelConfig{
		version: version, hasOneProxy: version == 5 && d.oneIn(2), namespaces: map[string]modelNamespace{}, rpc: map[string]string{},
		insecure: d.oneIn(8), anonymousWithoutToken: d.oneIn(2), noAnonymousTokens: d.oneIn(4), connectProxy: d.oneIn(3), personalChannel: d.oneIn(4),
		userClaim: pickOne(d, "", "", "user_id"), secret: pickOne(d, "secret", "a secret that is long enough"),
		subscriptionSecret: pickOne(d, "", "", "the secret of subscriptions"),
		origins:            pickOne(d, nil, []string{"*"}, []string{"https://app.example", "https://*.example.com"}),
	}
	proxy := func() string {
		if c.hasOneProxy {
			return pickOne(d, "", "", "", "default")
		}
		return pickOne(d, "", "", "", "", "default", "named")
	}
	for _, name := range []string{"", "chat", "chat-admin", "inbox"} {
		c.namespaces[name] = randomModelNamespace(d, version, proxy)
	}
	for _, name := range []string{"", "billing"} {
		c.rpc[name] = proxy()
	}
	if c.hasOneProxy {
		delete(c.rpc, "billing")
	}
	return c
}

func randomModelNamespace(d dice, version int, proxy func() string) modelNamespace {
	ns := modelNamespace{
		on: map[string]bool{}, subscribeProxy: proxy(), publishProxy: proxy(), hasHistory: !d.oneIn(3), hasDeltas: d.oneIn(3),
		regex: pickOne(d, "", "", "", "", `^[^x]+$`),
	}
	for _, option := range []string{"presence", "join_leave", "allow_user_limited_channels", "allow_subscribe_for_client", "allow_subscribe_for_anonymous"} {
		ns.on[option] = d.oneIn(2)
	}
	for _, action := range []string{"publish", "history", "presence"} {
		for _, who := range []string{"client", "subscriber", "anonymous"} {
			ns.on["allow_"+action+"_for_"+who] = d.oneIn(3)
		}
	}
	ns.on["force_push_join_leave"], ns.on["allow_tags_filter"] = d.oneIn(4), version == 6 && d.oneIn(2)
	ns.on["force_recovery"], ns.on["allow_recovery"] = ns.hasHistory && d.oneIn(4), ns.hasHistory && d.oneIn(4)
	return ns
}

// optionTable is a table of a configuration file. A dotted name stands for nested tables.
type optionTable map[string]any

// set sets an option, unless the value is false or "".
func (t optionTable) set(name string, value any) {
	if first, rest, isNested := strings.Cut(name, "."); isNested {
		if t[first] == nil {
			t[first] = optionTable{}
		}
		t[first].(optionTable).set(rest, value)
	} else if value != false && value != "" {
		t[name] = value
	}
}

// document returns the configuration as its version of Centrifugo expects it. Its proxies are below
// the URL backend.
func (c *modelConfig) document(backend string) optionTable {
	doc := optionTable{}
	for _, option := range []struct {
		in5, in6 string
		value    any
	}{
		{"api_key", "http_api.key", modelAPIKey},
		{"usage_stats_disable", "usage_stats.disabled", true},
		{"allowed_origins", "client.allowed_origins", append([]string{}, c.origins...)},
		{"client_insecure", "client.insecure", c.insecure},
		{"allow_anonymous_connect_without_token", "client.allow_anonymous_connect_without_token", c.anonymousWithoutToken},
		{"disallow_anonymous_connection_tokens", "client.disallow_anonymous_connection_tokens", c.noAnonymousTokens},
		{"user_subscribe_to_personal", "client.subscribe_to_user_personal_channel.enabled", c.personalChannel},
		{"token_hmac_secret_key", "client.token.hmac_secret_key", c.secret},
		{"token_user_id_claim", "client.token.user_id_claim", c.userClaim},
		{"separate_subscription_token_config", "client.subscription_token.enabled", c.subscriptionSecret != ""},
		{"subscription_token_hmac_secret_key", "client.subscription_token.hmac_secret_key", c.subscriptionSecret},
	} {
		doc.set(map[int]string{5: option.in5, 6: option.in6}[c.version], option.value)
	}
	var tables []optionTable
	for _, name := range slices.Sorted(maps.Keys(c.namespaces))[1:] {
		tables = append(tables, c.namespaceOptions(name))
	}
	if c.version == 5 {
		maps.Copy(doc, c.namespaceOptions(""))
		doc.set("namespaces", tables)
		c.addProxiesOf5(doc, backend)
	} else {
		doc.set("channel.without_namespace", c.namespaceOptions(""))
		doc.set("channel.namespaces", tables)
		c.addProxiesOf6(doc, backend)
	}
	return doc
}

func (c *modelConfig) namespaceOptions(name string) optionTable {
	ns, options := c.namespaces[name], optionTable{}
	options.set("name", name)
	options.set("channel_regex", ns.regex)
	for option, isOn := range ns.on {
		options.set(option, isOn)
	}
	if ns.hasHistory {
		options["history_size"], options["history_ttl"] = 10, "1h"
	}
	if ns.hasDeltas {
		options.set("allowed_delta_types", []string{"fossil"})
	}
	for event, proxy := range map[string]string{"subscribe": ns.subscribeProxy, "publish": ns.publishProxy} {
		switch {
		case c.hasOneProxy:
			options.set("proxy_"+event, proxy != "")
		case c.version == 5:
			options.set(event+"_proxy_name", proxy)
		default:
			options.set(event+"_proxy_enabled", proxy != "")
			options.set(event+"_proxy_name", strings.TrimPrefix(proxy, "default"))
		}
	}
	return options
}

// modelProxyTimeout is long enough for a busy machine.
const modelProxyTimeout = "20s"

func namedModelProxy(backend, name string) optionTable {
	return optionTable{"name": name, "endpoint": backend + "/" + name, "timeout": modelProxyTimeout}
}

func (c *modelConfig) addProxiesOf6(doc optionTable, backend string) {
	for _, section := range []string{"client.proxy.connect", "channel.proxy.subscribe", "channel.proxy.publish", "rpc.proxy"} {
		doc.set(section+".endpoint", backend+"/default")
		doc.set(section+".timeout", modelProxyTimeout)
	}
	doc.set("client.proxy.connect.enabled", c.connectProxy)
	doc.set("proxies", []optionTable{namedModelProxy(backend, "named")})
	doc.set("rpc.without_namespace", optionTable{"proxy_enabled": c.rpc[""] != "", "proxy_name": c.rpc[""]})
	doc.set("rpc.namespaces", []optionTable{{"name": "billing", "proxy_enabled": c.rpc["billing"] != "", "proxy_name": c.rpc["billing"]}})
}

func (c *modelConfig) addProxiesOf5(doc optionTable, backend string) {
	if c.hasOneProxy {
		for event, isOn := range map[string]bool{"connect": c.connectProxy, "subscribe": true, "publish": true, "rpc": c.rpc[""] != ""} {
			if isOn {
				doc["proxy_"+event+"_endpoint"], doc["proxy_"+event+"_timeout"] = backend+"/default", modelProxyTimeout
			}
		}
		return
	}
	doc["granular_proxy_mode"], doc["rpc_proxy_name"] = true, c.rpc[""]
	doc["proxies"] = []optionTable{namedModelProxy(backend, "default"), namedModelProxy(backend, "named")}
	doc["rpc_namespaces"] = []optionTable{{"name": "billing", "rpc_proxy_name": c.rpc["billing"]}}
	if c.connectProxy {
		doc["connect_proxy_name"] = "default"
	}
}

// moveToVariables moves some options of a table to variables whose names begin with prefix. Only
// Centrifugo 6 has variables for the options of a named table.
func moveToVariables(d dice, version int, table optionTable, prefix string) (environ []string) {
	for _, key := range slices.Sorted(maps.Keys(table)) {
		variable := prefix + strings.ToUpper(key)
		switch value := table[key].(type) {
		case optionTable:
			environ = append(environ, moveToVariables(d, version, value, variable+"_")...)
		case []optionTable:
			for _, named := range value {
				if name := strings.ToUpper(strings.ReplaceAll(named["name"].(string), "-", "_")); version == 6 {
					environ = append(environ, moveToVariables(d, version, named, variable+"_"+name+"_")...)
				}
			}
		default:
			if key != "name" && d.oneIn(6) {
				if list, ok := value.([]string); ok {
					value = strings.Join(list, " ")
				}
				environ = append(environ, fmt.Sprint(variable, "=", value))
				delete(table, key)
				if value == true || value == false {
					table[key] = value == false // The variable must override the file.
				}
			}
		}
	}
	return environ
}

// encodeDocument returns a configuration file in a random format.
func encodeDocument(d dice, doc optionTable) (name string, content []byte, err error) {
	format := pickOne(d, "json", "yaml", "toml")
	content, err = map[string]func(any) ([]byte, error){"json": json.Marshal, "yaml": yaml.Marshal, "toml": toml.Marshal}[format](doc)
	return "config." + format, content, err
}

// randomChannel returns a channel, of which some are private, limited to users, invalid or unknown.
func randomChannel(d dice) string {
	return pickOne(d, "", "", "", "$") + pickOne(d, "", "", "chat:", "chat:", "chat-admin:", "inbox:", "inbox:", "unknown:") +
		pickOne(d, "1", "1", "1", "chat", "x", "a:b", "é", "user#42", "#42", "dialog#42,43", "a#42#43")
}
