package apps

import (
	"regexp"
	"slices"
	"strings"
)

// This file is a model of the rules by which Centrifugo decides the requests of clients. It shares
// no code with gopush. A decision is "ok", or the code of an error or of a disconnect.

// modelConfig is a configuration of Centrifugo.
type modelConfig struct {
	version int // 5 or 6
	// namespaces holds the options that are on, by the name of the namespace. The name "" stands
	// for the channels without a namespace.
	namespaces map[string]modelNamespace
	// rpc holds the proxy of each RPC namespace, which is "" if the namespace has none.
	rpc map[string]string
	// hasOneProxy means that Centrifugo 5 runs without granular_proxy_mode. The RPC proxy of the
	// namespace "" then gets all methods.
	hasOneProxy bool

	insecure, anonymousWithoutToken, noAnonymousTokens bool
	connectProxy, personalChannel                      bool
	userClaim                                          string // "" means sub
	secret, subscriptionSecret                         string // an empty subscriptionSecret means secret
	origins                                            []string
}

type modelNamespace struct {
	on map[string]bool // the boolean options, by their names in Centrifugo 6
	// The proxies are named "default" or "named". The empty name means that there is no proxy.
	subscribeProxy, publishProxy string
	hasHistory, hasDeltas        bool
	regex                        string
}

// proxyRefusals holds the error code with which each proxy refuses refusedUser and every RPC. The
// code shows which proxy was asked.
var proxyRefusals = map[string]string{"default": "451", "named": "452"}

// refusedUser is the user whom the proxies refuse. They admit everybody else.
const refusedUser = "7"

// modelToken describes a token that a client sends.
type modelToken struct {
	user, channel string
	secret        string
	channels      []string // the server-side subscriptions of a connection token
}

// modelClient is a connection to the model.
type modelClient struct {
	config     *modelConfig
	user       string
	subscribed map[string]bool
}

// namespaceOf returns the namespace of a channel, and the part of the name that its regular
// expression applies to.
func (c *modelConfig) namespaceOf(channel string) (ns modelNamespace, rest string, ok bool) {
	name, rest, hasBoundary := strings.Cut(strings.TrimPrefix(channel, "$"), ":")
	if !hasBoundary {
		name, rest = "", channel
	}
	ns, ok = c.namespaces[name]
	return ns, rest, ok
}

// allowsOrigin reports whether a page of the given origin may connect. Programs send no origin.
func (c *modelConfig) allowsOrigin(origin string) bool {
	return origin == "" || slices.ContainsFunc(c.origins, func(pattern string) bool {
		return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$").MatchString(origin)
	})
}

// connect decides a connection. Without a token, the connect proxy answers with proxyUser, or
// without a result if that is "".
func (c *modelConfig) connect(token *modelToken, proxyUser string) (*modelClient, string) {
	client := &modelClient{config: c, subscribed: map[string]bool{}}
	switch {
	case token != nil && token.secret != c.secret:
		return nil, "3500"
	case token != nil:
		for _, channel := range token.channels {
			if _, _, ok := c.namespaceOf(channel); !ok {
				return nil, "102"
			}
			client.subscribed[channel] = true
		}
		client.user = token.user
		if client.user == "" && c.noAnonymousTokens {
			return nil, "3507"
		}
	case c.connectProxy && proxyUser == refusedUser:
		return nil, proxyRefusals["default"]
	case c.connectProxy && proxyUser != "":
		client.user = proxyUser
	case !c.anonymousWithoutToken && !c.insecure:
		return nil, "3501"
	}
	if c.personalChannel && client.user != "" {
		client.subscribed["#"+client.user] = true
	}
	return client, "ok"
}

// check returns the namespace of a channel, and the error for an unknown or invalid channel.
func (c *modelClient) check(channel string) (ns modelNamespace, code string) {
	ns, rest, ok := c.config.namespaceOf(channel)
	switch {
	case !ok:
		return ns, "102"
	case ns.regex != "" && !regexp.MustCompile(ns.regex).MatchString(rest):
		return ns, "107"
	case ns.regex == "" && strings.ContainsFunc(channel, func(r rune) bool { return r > 127 }):
		return ns, "107"
	}
	return ns, ""
}

// may reports whether the options allow_ACTION_for_… admit the client.
func (c *modelClient) may(ns modelNamespace, action string, isSubscribed bool) bool {
	prefix := "allow_" + action + "_for_"
	isNamed := c.user != "" || ns.on[prefix+"anonymous"]
	return c.config.insecure || isNamed && (ns.on[prefix+"client"] || isSubscribed && ns.on[prefix+"subscriber"])
}

func (c *modelClient) askProxy(name string) string {
	if c.user == refusedUser {
		return proxyRefusals[name]
	}
	return "ok"
}

// modelSubscribe is a request to subscribe.
type modelSubscribe struct {
	channel                               string
	token                                 *modelToken
	recoverable, joinLeave, filter, delta bool
}

// modelSubscription says what a subscription gets.
type modelSubscription struct{ recovers, joins, deltas bool }

// admit decides whether the client may subscribe, and reports whether a proxy has decided that.
func (c *modelClient) admit(r modelSubscribe, ns modelNamespace) (code string, byProxy bool) {
	secret := c.config.subscriptionSecret
	if secret == "" {
		secret = c.config.secret
	}
	isLimited := ns.on["allow_user_limited_channels"] && strings.Contains(r.channel, "#")
	listed := strings.Split(r.channel[strings.LastIndex(r.channel, "#")+1:], ",")
	switch {
	case r.token != nil && r.token.secret != secret:
		return "103", false
	case r.token != nil && (r.token.channel != r.channel || r.token.user != c.user):
		return "3500", false
	case r.token != nil:
		return "ok", false
	case strings.HasPrefix(r.channel, "$"):
		return "103", false
	case isLimited && (slices.Contains(listed, c.user) || c.config.insecure):
		return "ok", false
	case isLimited:
		return "103", false
	case ns.subscribeProxy != "":
		return c.askProxy(ns.subscribeProxy), true
	case c.may(ns, "subscribe", false):
		return "ok", false
	}
	return "103", false
}

func (c *modelClient) subscribe(r modelSubscribe) (s modelSubscription, code string) {
	if c.subscribed[r.channel] {
		return s, "105"
	}
	ns, code := c.check(r.channel)
	if code != "" {
		return s, code
	}
	code, byProxy := c.admit(r, ns)
	if code == "ok" && r.filter && !ns.on["allow_tags_filter"] {
		code = "107"
	}
	if code != "ok" {
		return s, code
	}
	c.subscribed[r.channel] = true
	// A client that a proxy has admitted gets only what the namespace forces.
	asksRecovery, asksJoins := r.recoverable && !byProxy, r.joinLeave && !byProxy
	return modelSubscription{
		recovers: ns.hasHistory && (ns.on["force_recovery"] || asksRecovery && (ns.on["allow_recovery"] || c.may(ns, "history", true))),
		joins:    ns.on["join_leave"] && (ns.on["force_push_join_leave"] || asksJoins && c.may(ns, "presence", true)),
		deltas:   r.delta && ns.hasDeltas,
	}, code
}

// use decides the command publish, history, presence or presence_stats.
func (c *modelClient) use(command, channel string) string {
	ns, code := c.check(channel)
	action := strings.TrimSuffix(command, "_stats")
	switch {
	case code != "":
		return code
	case !ns.offers(action):
		return "108"
	case action == "publish" && ns.publishProxy != "":
		return c.askProxy(ns.publishProxy)
	case c.may(ns, action, c.subscribed[channel]):
		return "ok"
	}
	return "103"
}

func (ns modelNamespace) offers(action string) bool {
	return action == "publish" || action == "history" && ns.hasHistory || action == "presence" && ns.on["presence"]
}

// callAPI decides a backend's call of publish, history, presence or presence_stats.
func (c *modelConfig) callAPI(method, channel string) string {
	switch ns, _, ok := c.namespaceOf(channel); {
	case !ok:
		return "102"
	case !ns.offers(strings.TrimSuffix(method, "_stats")):
		return "108"
	}
	return "ok"
}

// call decides an RPC.
func (c *modelConfig) call(method string) string {
	name, _, hasBoundary := strings.Cut(method, ":")
	if !hasBoundary || c.hasOneProxy {
		name = ""
	}
	hasProxy := false
	for _, proxy := range c.rpc {
		hasProxy = hasProxy || proxy != ""
	}
	switch proxy, ok := c.rpc[name]; {
	case proxy != "":
		return proxyRefusals[proxy]
	case !ok && hasProxy:
		return "104"
	}
	return "108"
}
