package config

import (
	"regexp"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

// checkNamespaces reports the mistakes that parsing a single field cannot find.
func (c *Config) checkNamespaces(add func(name, text string)) {
	if err := message.CheckKey(c.NamespaceSeparator, int(c.MaxKeyBytes)); err != nil && c.NamespaceSeparator != "" {
		add("namespace_separator", "no key contains this separator: "+err.Error())
	}
	seen := map[string]bool{}
	for _, n := range c.Namespaces {
		prefix := valueOrZero(n.Prefix)
		label := namespaceLabel(prefix)
		if seen[prefix] {
			add(label, "the prefix is given twice; put its settings into one namespace")
		}
		seen[prefix] = true
		if err := message.CheckKey(prefix, int(c.MaxKeyBytes)); err != nil && prefix != "" {
			add(label, "no key begins with this prefix: "+err.Error())
		}
		if problem := diagnosePrefix(prefix); problem != "" {
			add(label, "the namespace would protect nothing: "+problem)
		}
		if _, err := regexp.Compile(valueOrZero(n.KeyPattern)); err != nil {
			add(label+": key_pattern", err.Error())
		}
		if expire := time.Duration(valueOrZero(n.Expire)); expire > 0 && expire < time.Second {
			add(label+": expire", "must be 1s or more, or 0s for messages that are not stored")
		}
		if wakeAfter := time.Duration(valueOrZero(n.WakeAfter)); wakeAfter > 0 && wakeAfter < time.Second {
			add(label+": wake_after", "must be 1s or more, or 0s to wake nobody")
		}
		if expire := time.Duration(valueOrZero(n.StreamExpire)); expire > 0 && expire < time.Second {
			add(label+": stream_expire", "must be 1s or more, or 0s for streams that are kept for ever")
		}
		if timeout := time.Duration(valueOrZero(n.StreamWriterTimeout)); timeout > 0 && timeout < time.Second {
			add(label+": stream_writer_timeout", "must be 1s or more, or 0s for streams that stay open")
		}
	}
	c.checkPersonalNamespaces(add)
}

// namespaceWarnings warns about settings that have no effect.
func (c *Config) namespaceWarnings() (found Mistakes) {
	table := c.NamespaceTable()
	for _, n := range c.Namespaces {
		prefix := valueOrZero(n.Prefix)
		add := func(text string) { found = append(found, Mistake{Setting: namespaceLabel(prefix), Text: text}) }
		p := table.For(prefix)
		if p.Cache && p.Expire == 0 && (n.Recovery != nil || n.Expire != nil) {
			add(`recovery = "cache" sends the newest stored message, but with expire = "0s" only pushes with their own expire are stored`)
		}
		if n.JoinLeave != nil && p.JoinLeave != namespace.JoinLeaveOff && !p.KeepsPresence {
			add("join_leave has no effect without presence; set presence to the clients that may see the members")
		}
		if valueOrZero(n.KeyEvents) && !c.HasEvents() {
			add("key_events has no effect while events are off; set events = true or webhook.url")
		}
		ignoresOwners := p.Markers == namespace.MarkersPrivate || p.Markers == namespace.MarkersDefault && c.RulesIgnoreMarkers
		if valueOrZero(n.RequireOwner) && ignoresOwners && !p.IsPersonal && p.PersonalPrefix == "" {
			add("require_owner refuses all keys but personal ones, because subscribe_markers or rules_ignore_markers turns off the marker #")
		}
		// An inbox gets no warning. It is useful without a phone app, and adding an app later
		// should need no other change of the settings.
		if valueOrZero(n.WakeAfter) > 0 && !p.IsInbox && !c.HasEvents() && c.WebPushContact == "" && len(c.PhoneApps) == 0 {
			add("wake_after has nothing to notify; set webhook.url or events = true, or webpush.contact, or add a phone_app")
		}
		if p.WakeAfter > 0 && p.WakeAfter >= p.Expire && (n.WakeAfter != nil || valueOrZero(n.Expire) > 0) {
			add("messages expire before wake_after has passed, so only pushes with their own, longer expire wake anybody")
		}
		if problem := c.describeEmptyClass(&n); problem != "" {
			add(problem)
		}
	}
	return found
}

// describeEmptyClass returns a warning if n grants a right to a class to which no client can
// belong, and "" otherwise.
func (c *Config) describeEmptyClass(n *Namespace) string {
	classes := []string{valueOrZero(n.Subscribe), valueOrZero(n.Publish), valueOrZero(n.History), valueOrZero(n.Presence)}
	switch {
	case c.HasJWT() || c.Auth == "token":
	case slices.Contains(classes, "users") && c.HookConnect == "":
		return "it grants rights to users, but no client can be a user; " + setJWTKeyAdvice + `, or hooks.connect, or auth = "token"`
	case slices.Contains(classes, "token"):
		return "it needs a token, but no token is valid with auth = none and without a key for JWTs; " + setJWTKeyAdvice + `, or auth = "token"`
	}
	return ""
}
