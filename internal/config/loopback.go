package config

import "slices"

// defaultAuth returns the value of auth if no source has that setting. An operator who configures a
// key for JWTs expects the tokens to decide who reads what. With "none", any valid token would
// read every ordinary key through a proxy.
func (c *Config) defaultAuth() string {
	// A secret file counts even if it cannot be read. Otherwise the error about that file would
	// come with the advice to open the node.
	hasKey := c.HasJWT() || c.JWTSecretFile != "" || c.SubJWTSecretFile != ""
	if hasKey && !c.PublicWithoutAuth {
		return "token"
	}
	return "none"
}

// IsLocalOnly reports whether clients need no token merely because they are on the node's machine.
// The node must then keep out the clients that a proxy or a browser brings from elsewhere.
func (c *Config) IsLocalOnly() bool { return c.Auth == "none" && !c.PublicWithoutAuth }

// NeedsAPIKeyOnLoopback reports whether programs on the node's machine need an API key. By default
// they do once api_keys has an entry. That includes one with its own rights, whose limits would be
// worthless if a program could do everything by leaving it out. A file for such API keys counts
// even if it is empty, because a failed deploy must not open the node.
func (c *Config) NeedsAPIKeyOnLoopback() bool {
	expectsKey := len(c.APIKeys) > 0 || c.APIKeysFile != ""
	return c.APIKeysOnLoopback == True || c.APIKeysOnLoopback == Auto && expectsKey
}

// loopbackWarnings warns if the node would refuse every client of a proxy, or every net/rpc call.
// Such a node starts and looks healthy, and some protocols cannot report the cause of a refusal. It
// also warns if local programs can bypass the prefixes of API keys.
func (c *Config) loopbackWarnings() (found Mistakes) {
	knowsClients := c.HasJWT() || c.HookConnect != "" || len(c.Pusher) > 0
	if len(c.TrustedProxies) > 0 && c.IsLocalOnly() && !knowsClients {
		found = append(found, Mistake{Setting: "trusted_proxies", Text: `with auth = "none", the node refuses the clients that a proxy forwards; ` +
			`set auth = "token", or public_without_auth = true if everybody who reaches the proxy may read the messages`})
	}
	if c.LegacyRPC == "on" && c.NeedsAPIKeyOnLoopback() && len(c.TrustedNetworks) == 0 {
		found = append(found, Mistake{Setting: "legacy_rpc", Text: "the node refuses all calls, because local programs need an API key, which net/rpc cannot send; " +
			"add 127.0.0.1/32 to trusted_networks"})
	}
	isLimited := func(k APIKey) bool { return k.Prefixes != nil }
	if c.APIKeysOnLoopback == False && slices.ContainsFunc(c.APIKeys, isLimited) {
		found = append(found, Mistake{Setting: "api_keys_on_loopback", Value: "false", Text: "a local program has full access without an API key, " +
			"so the prefixes in api_keys do not limit it; remove this setting"})
	}
	return found
}
