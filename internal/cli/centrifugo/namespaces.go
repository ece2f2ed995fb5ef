package centrifugo

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
)

const withoutNamespace = "channel.without_namespace."

// translateNamespaces translates the namespaces of channels, and the characters that have a meaning
// in the name of a channel.
func (t *translation) translateNamespaces() {
	b, boundary := t.newBlock("Channels"), t.separator("channel.namespace_boundary", ":")
	b.set("namespace_separator", boundary)
	t.translateNamespace(withoutNamespace, "", "Channels without a namespace")
	names := t.tables("channel.namespaces")
	for _, name := range names {
		section := "channel.namespaces[" + name + "]."
		if strings.Index(name+boundary, boundary) < len(name) {
			t.advise("No channel was in this namespace, because its name contains the boundary. It is left out.", section+"*")
		} else {
			t.translateNamespace(section, name+boundary, "The namespace "+name)
		}
	}
	isPersonal := t.translatePersonalChannel(b, names, boundary)
	t.requireSeparator("channel.private_prefix", "$", true)
	t.requireSeparator("channel.user_boundary", "#", t.hasUserChannels || isPersonal)
	t.requireSeparator("channel.user_separator", ",", t.hasUserChannels)
}

// separator returns the value of an option that has a default. Centrifugo 6 takes an empty value
// for the default, but in version 5 it turns the separator off.
func (t *translation) separator(path, byDefault string) string {
	if found := t.find(path); t.version == 5 && found != nil && found.value == "" {
		t.fail("gopush cannot turn this separator off, so channels would get other rights than before. "+
			"If no channel has the character "+byDefault+" in its name, remove the option.", found.name)
	}
	return cmp.Or(t.text(path), byDefault)
}

// requireSeparator makes the import fail if a separator that matters is not the one of gopush.
func (t *translation) requireSeparator(path, want string, matters bool) {
	if !matters {
		t.find(path)
	} else if t.separator(path, want) != want {
		t.fail("gopush always uses "+want+" for this purpose, so channels that were closed would be open. "+
			"Rename the channels in your app, and remove the option.", t.nameOf(path))
	}
}

// translatePersonalChannel translates the options for personal channels, and reports whether these
// channels are enabled.
func (t *translation) translatePersonalChannel(b *block, names []string, boundary string) bool {
	const namespace = personalChannel + "personal_channel_namespace"
	if !t.isOn(personalChannel + "enabled") {
		t.advise("Personal channels are not enabled, so this had no effect. Nothing to do.", namespace, personalChannel+"single_connection")
		return false
	}
	t.refuse("gopush cannot limit a user to one connection. Remove the option, and let your backend close the older "+
		"connections with /api/disconnect.", personalChannel+"single_connection")
	t.advise("Unlike Centrifugo, gopush lets only its user and clients with a subscription token subscribe to a personal channel, "+
		"or read its history and presence. All text after # is one user ID. Give other readers a subscription token.", personalChannel+"enabled")
	if name := t.text(namespace); name == "" {
		b.set("personal_key_prefix", "#")
	} else if slices.Contains(names, name) {
		b.set("personal_key_prefix", name+boundary+"#")
	} else {
		t.refuse("There is no namespace with this name.", namespace)
	}
	return true
}

// channelOptions translates the options of one namespace. It writes every right, because the
// defaults of gopush are not those of Centrifugo.
type channelOptions struct {
	*translation
	*block
	section string // begins the paths of the options
}

func (t *translation) translateNamespace(section, prefix, comment string) {
	c := channelOptions{t, &block{comment: comment}, section}
	t.namespaces = append(t.namespaces, c.block)
	c.set("prefix", prefix)
	c.refuse("gopush cannot evaluate the expressions of Centrifugo PRO, so it would admit more clients. "+
		"Move the rule into a proxy, and remove the option.", c.paths("subscribe_cel publish_cel presence_cel history_cel")...)
	if c.closeIfUnsupported() {
		return
	}
	c.translateSubscribing()
	c.translatePublishing()
	c.translateHistory()
	c.translatePresence()
	c.translateDelivery()
	c.advise("gopush has no maps and no shared poll. Use presence, or a channel with history, instead.",
		c.paths("map.* shared_poll.* map_clients_presence_channel_prefix map_users_presence_channel_prefix")...)
	c.advise(unusedProxy, c.paths("subscribe_stream_proxy_name subscribe_stream_proxy_bidirectional proxy_subscribe_stream_bidirectional")...)
}

// paths returns the paths of the namespace's options. Spaces separate the names.
func (c channelOptions) paths(names string) (paths []string) {
	for name := range strings.FieldsSeq(names) {
		paths = append(paths, c.section+name)
	}
	return paths
}

func (c channelOptions) has(name string) bool { return c.isOn(c.section + name) }

// closeIfUnsupported closes a namespace whose kind of subscription gopush does not have, and
// reports whether it did.
func (c channelOptions) closeIfUnsupported() bool {
	causes := c.active(c.paths(c.nameForVersion("proxy_subscribe_stream proxy_stream_subscribe subscribe_stream_proxy_name", "subscribe_stream_proxy_enabled"))...)
	if kind := c.section + "subscription_type"; cmp.Or(c.text(kind), "stream") != "stream" {
		causes = append(causes, c.nameOf(kind))
	}
	if len(causes) == 0 {
		return false
	}
	c.note("gopush has no maps, no shared poll and no subscription streams, so this namespace is closed to clients. "+
		"To use ordinary subscriptions in it, remove the option and run the command again.", causes...)
	c.advise("The namespace is closed, so this is left out.", c.section+"*")
	for _, right := range []string{"subscribe", "publish", "history"} {
		c.set(right, "nobody")
	}
	c.set("presence", "off")
	c.set("expire", "0s")
	return true
}

// class returns the clients that the options allow_ACTION_for_… admit, or the argument "otherwise"
// if they admit none.
func (c channelOptions) class(action, otherwise string) string {
	prefix := "allow_" + action + "_for_"
	clients, anonymous := c.has(prefix+"client"), c.has(prefix+"anonymous")
	subscribers := action != "subscribe" && c.has(prefix+"subscriber")
	switch {
	case c.isInsecure || clients && anonymous:
		return "everybody"
	case clients:
		return "users"
	case subscribers && anonymous:
		return "subscribers"
	case subscribers:
		return "subscribed_users"
	}
	return otherwise
}

// setRight sets who may subscribe or publish. A proxy decides alone, whatever the options allow. It
// returns the class of clients.
func (c channelOptions) setRight(action, otherwise string) string {
	class, url := c.class(action, otherwise), c.channelHook(c.section, action)
	if url != "" {
		class = "backend"
	}
	c.set(action, class)
	c.setText(action+"_hook", url)
	return class
}

func (c channelOptions) translateSubscribing() {
	class := c.setRight("subscribe", "token")
	c.setText("sub_refresh_hook", c.channelHook(c.section, "sub_refresh"))
	// With client.insecure, Centrifugo admits all clients to a user's channel, without asking the
	// proxy. So the marker has an effect only if there is a proxy.
	if c.has("allow_user_limited_channels") && (!c.isInsecure || class == "backend") {
		c.hasUserChannels = true
		c.set("subscribe_markers", "$#")
		if c.isInsecure {
			c.advise("Despite client.insecure, a channel with # admits only the users that it names. Nothing to do.", c.section+"allow_user_limited_channels")
		}
	} else {
		c.set("subscribe_markers", "$")
	}
	// Without a pattern, Centrifugo allows only ASCII.
	pattern := cmp.Or(c.text(c.section+"channel_regex"), "^[[:ascii:]]*$")
	if _, err := regexp.Compile(pattern); err != nil {
		c.refuse("The value must be a regular expression.", c.section+"channel_regex")
	}
	c.set("key_pattern", pattern)
}

func (c channelOptions) translatePublishing() {
	mayPublish := c.setRight("publish", "nobody") != "nobody"
	c.clientsPublish = c.clientsPublish || mayPublish
	path := c.section + "publication_data_format"
	if c.text(path) == "" {
		path = "channel.publication_data_format"
	}
	if mayPublish && strings.HasPrefix(c.text(path), "json") {
		c.refuse("gopush does not check the format of a publication, so clients could publish other data. "+
			"Check the data in a publish proxy, and remove the option.", path)
	} else {
		c.advise("gopush does not check the format of a publication. Check the data in your backend.", path)
	}
}

func (c channelOptions) translateHistory() {
	sizePath, ttlPath := c.section+"history_size", c.section+"history_ttl"
	size, ttl, class := c.number(sizePath), c.duration(ttlPath), c.class("history", "nobody")
	forced, allowed := c.has("force_recovery"), c.has("allow_recovery")
	isComplete := size > 0 && ttl > 0
	if !isComplete && (size != 0 || ttl != 0) && !c.hasFailed(c.nameOf(sizePath)) && !c.hasFailed(c.nameOf(ttlPath)) {
		c.refuse("A history needs both a size and a lifetime above 0.", sizePath, ttlPath)
	}
	if !isComplete {
		c.set("history", "off")
		c.set("expire", "0s")
	} else {
		c.set("history", class)
		c.set("max_stored", c.translation.clamp(size, 1, 1<<24, sizePath))
		c.set("expire", formatDuration(c.translation.clamp(ttl, time.Second, 100*365*24*time.Hour, ttlPath)))
		c.checkReadLimits(size, class, forced || allowed)
	}
	switch {
	case forced:
		c.set("resume", "always")
	case allowed:
		c.set("resume", "requested")
	default:
		c.set("resume", "history")
	}
	switch mode := c.section + "force_recovery_mode"; c.text(mode) {
	case "cache":
		c.set("recovery", "cache")
	case "", "stream":
	default:
		c.refuse("The value must be stream or cache.", mode)
	}
	c.advise("gopush sends the newest message only to a client that asks for it. Pass an empty since to the SDK's subscription.", c.section+"auto_cache_recover")
	c.advise(keptPositions, c.paths("history_meta_ttl force_positioning allow_positioning")...)
	c.advise(repliesLimitedBySize, c.paths("history_max_publication_limit recovery_max_publication_limit")...)
}

const repliesLimitedBySize = "gopush limits a reply by its size, with max_pending_bytes, and not by the number of publications. " +
	"Clients that read the history should send a limit."

const keptPositions = "gopush keeps the position of every channel and detects gaps by itself. Nothing to do."

// checkReadLimits reports the limits of Centrifugo on the publications in one reply, where a
// history of the given size exceeds them. The argument "class" says who may read the history.
func (c channelOptions) checkReadLimits(size int64, class string, canRecover bool) {
	const byDefault = 300
	recovery := c.section + "recovery_max_publication_limit"
	if c.number(recovery) == 0 {
		recovery = "client.recovery_max_publication_limit"
	}
	limit, cacheMode := cmp.Or(c.number(recovery), byDefault), c.text(c.section+"force_recovery_mode") == "cache"
	switch {
	case limit > 0 && limit < min(size, byDefault) && canRecover && !cacheMode && class != "everybody" && class != "subscribers":
		c.refuse("gopush lets a client recover the whole history, also where the client may not read it otherwise. "+
			"Remove the option, or lower history_size to this limit.", recovery)
	case size > byDefault && (canRecover || class != "nobody"):
		c.advise("Centrifugo returns at most 300 publications at once by default, but gopush returns and recovers all of them. "+
			"If clients must not get that many, lower max_stored.", c.section+"history_size")
	}
}

func (c channelOptions) translatePresence() {
	class, lists := c.class("presence", "nobody"), c.has("presence")
	emits, isForced := c.has("join_leave"), c.has("force_push_join_leave")
	if !lists && !emits {
		class = "off"
	}
	c.set("presence", class)
	if emits && !lists {
		c.set("list_members", false)
	}
	switch {
	case emits && isForced:
		c.set("join_leave", "all")
	case emits:
		c.set("join_leave", "requested")
	default:
		c.set("join_leave", "off")
	}
}

func (c channelOptions) translateDelivery() {
	c.set("filters", c.has("allow_tags_filter"))
	types := c.texts(c.section + "allowed_delta_types")
	if slices.ContainsFunc(types, func(name string) bool { return name != "fossil" }) {
		c.refuse("The only type of delta is fossil.", c.section+"allowed_delta_types")
	}
	// gopush sends deltas for all publications, so delta_publish needs no setting.
	c.has("delta_publish")
	if len(types) > 0 {
		c.set("deltas", true)
	}
}

// formatDuration formats a duration and omits trailing zero components: 5m, not 5m0s.
func formatDuration(d time.Duration) string {
	return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(d.String())
}
