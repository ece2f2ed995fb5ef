package centrifugo

import "strings"

// translateRPC translates which proxy gets the calls of each RPC namespace.
func (t *translation) translateRPC() {
	b, boundary := t.proxies.hooks, t.separator("rpc.namespace_boundary", ":")
	names := t.tables("rpc.namespaces")
	if p := proxyOf5("rpc"); t.version == 5 && !t.proxies.isGranular {
		if t.text(p.endpoint) != "" { // This proxy gets all methods, whatever their namespace is.
			b.set("hooks.rpc_by_prefix", []string{"=" + t.use(p, p.endpoint)})
		}
		t.advise(unusedProxy, "rpc.namespaces[*")
		return
	}
	url := t.rpcHook("rpc.without_namespace.", only5)
	b.setText("hooks.rpc", url)
	var byPrefix []string
	hasProxy := url != ""
	for _, name := range names {
		section := "rpc.namespaces[" + name + "]."
		if url := t.rpcHook(section, section); !strings.Contains(name, boundary) {
			byPrefix, hasProxy = append(byPrefix, name+boundary+"="+url), hasProxy || url != ""
		}
	}
	if hasProxy && len(byPrefix) > 0 {
		b.set("hooks.rpc_by_prefix", byPrefix)
	}
	if hasProxy && boundary != t.separator("channel.namespace_boundary", ":") {
		t.refuse("gopush has one separator for the namespaces of channels and of methods, so methods would reach other proxies than before. "+
			"Use the same boundary for both.", "rpc.namespace_boundary", "channel.namespace_boundary")
	}
}

// rpcHook returns the URL for an RPC namespace, or "" if it has no proxy. The arguments are the
// namespace's section in each version.
func (t *translation) rpcHook(in6, in5 string) string {
	if t.version == 5 {
		return t.useNamed(in5 + "rpc_proxy_name")
	}
	return t.selectProxy(in6+"proxy_enabled", in6+"proxy_name", "rpc.proxy.")
}
