package config

import (
	"fmt"
	"hash/crc32"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"gopush/internal/base/charset"
	"gopush/internal/message"
)

// PusherApp holds the settings of an app for Pusher's libraries. The tags mean the same as those of
// Config. A nil field is not set.
type PusherApp struct {
	ID         *string `name:"id" example:"1" help:"ID of the app, which backends use. It is required."`
	Key        *string `example:"app-key" help:"Key of the app, which clients use. It is required, and not secret."`
	Secret     *Secret `example:"a long secret" placeholder:"SECRET" help:"Secret with which backends sign. It is required, unless secret_file is set."`
	SecretFile *string `example:"/etc/gopush/pusher-secret" placeholder:"FILE" help:"File that contains the value of secret. The node reads it again on SIGHUP."`

	OldKey        *string `example:"old-key" help:"Previous value of key, which the node still accepts. It belongs to old_secret, or to secret if that is not set."`
	OldSecret     *Secret `example:"the previous secret" placeholder:"SECRET" help:"Previous value of secret. The node still accepts its signatures, so that you can change the secret without failed requests."`
	OldSecretFile *string `example:"/etc/gopush/pusher-old-secret" placeholder:"FILE" help:"File that contains the value of old_secret. It may be empty."`

	ClientEvents      *bool       `example:"true" help:"Let clients send events to private and presence channels. By default, they cannot."`
	SubscriptionCount *bool       `example:"true" help:"Send the number of a channel's subscribers to the subscribers and the webhook. By default, it is not sent."`
	WebhookURL        *string     `name:"webhook-url" example:"https://app.example.com/pusher" placeholder:"URL" help:"URL to which the node sends webhooks in Pusher's format. By default, it sends none."`
	WebhookEvents     *EventNames `example:"member_added,member_removed" placeholder:"NAMES" help:"Kinds of events that the webhook gets, with commas between their names. By default, it gets all."`

	Resume       *Duration `example:"1h" min:"0s" max:"365d" help:"How long events are stored for clients that reconnect. With 0s, the default, only the last event of a cache channel is stored."`
	ResumeFromID *bool     `name:"resume-from-id" example:"false" help:"Let a client specify the event after which it resumes. It can then read events from before its first subscription."`
	Prefix       *string   `example:"pusher:1:" help:"Text that precedes the name of a channel in its key. The default is pusher:ID: with the ID of the app."`
}

// EventNames lists kinds of Pusher's webhook events, with commas between them.
type EventNames string

// UnmarshalText implements encoding.TextUnmarshaler. It also accepts a list, which arrives as
// "[a b]".
func (e *EventNames) UnmarshalText(text []byte) error {
	known := []string{"channel_occupied", "channel_vacated", "member_added", "member_removed", "client_event", "cache_miss", "subscription_count"}
	names := strings.FieldsFunc(string(text), func(r rune) bool { return strings.ContainsRune("[], ", r) })
	if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(known, name) }) {
		return fmt.Errorf("must list one or more of %s", strings.Join(known, ", "))
	}
	*e = EventNames(strings.Join(names, ","))
	return nil
}

// Names returns the names, or nil if e is nil.
func (e *EventNames) Names() []string {
	if e == nil {
		return nil
	}
	return strings.Split(string(*e), ",")
}

// PusherApps is the value of the setting pusher. In the file, each element is a [[pusher]] table. A
// flag or an environment variable has the list as JSON.
type PusherApps []PusherApp

const pusherSetting = "pusher"

func pusherKind() *tableKind {
	return &tableKind{
		name: pusherSetting, noun: "Pusher app", fields: reflect.TypeFor[PusherApp](), example: `[{"id":"1","key":"app-key","secret":"…"}]`,
		label: "id", noLabel: "id is missing; use the app ID that the backend has", required: "An app needs id, key and secret.",
		// These are the names in Laravel, Reverb and Soketi.
		aliases: map[string]string{
			"app_id": "id", "app_key": "key", "app_secret": "secret", "webhooks": "webhook_url", "webhook": "webhook_url",
			"enableClientMessages": "client_events", "enable_client_messages": "client_events",
		},
	}
}

// UnmarshalText implements encoding.TextUnmarshaler, like Namespaces.UnmarshalText.
func (list *PusherApps) UnmarshalText(text []byte) error {
	return pusherKind().appendTables((*[]PusherApp)(list), text)
}

// Digest returns a short text with which nodes can compare their apps. It depends neither on the
// order of the list nor on secrets, which change on one node after the other.
func (list PusherApps) Digest() string {
	var lines []string
	for _, a := range list {
		a.Secret, a.SecretFile, a.OldSecret, a.OldSecretFile = nil, nil, nil, nil
		lines = append(lines, pusherKind().formatTOML(reflect.ValueOf([]PusherApp{a})))
	}
	slices.Sort(lines)
	return fmt.Sprintf("a list of %d with checksum %08x", len(list), crc32.ChecksumIEEE([]byte(strings.Join(lines, ""))))
}

// KeyPrefix returns the text that precedes the name of a channel in its key.
func (a *PusherApp) KeyPrefix() string {
	if a.Prefix != nil {
		return *a.Prefix
	}
	return "pusher:" + valueOrZero(a.ID) + ":"
}

func (a *PusherApp) label() string { return pusherKind().labelOf(valueOrZero(a.ID)) }

// readPusherSecrets reads the secrets that are configured as files. The file of the old secret may
// be empty, so that a rotation needs no change of the settings.
func (c *Config) readPusherSecrets(l *loader) {
	read := func(name string, secret **Secret, file *string) {
		if file != nil {
			_, text := l.readSecret(name, valueOrZero(*secret), *file)
			*secret = &text
		}
	}
	for i := range c.Pusher {
		a := &c.Pusher[i]
		read(a.label()+": secret", &a.Secret, a.SecretFile)
		if !isBlank(valueOrZero(a.OldSecretFile)) {
			read(a.label()+": old_secret", &a.OldSecret, a.OldSecretFile)
		}
	}
}

// An ID or a key appears in paths, in queries and before a colon, where no library escapes it.
var (
	pusherID  = regexp.MustCompile(`^\w[\w.-]{0,63}$`)
	pusherKey = regexp.MustCompile(`^[\w=@~-][\w.=@~-]{0,127}$`)
)

// checkPusher reports the mistakes that parsing a single field cannot find.
func (c *Config) checkPusher(add func(name, text string)) {
	if len(c.Pusher) > 0 && c.PublicProtocols == "centrifuge" {
		add("public_protocols", "the clients of the Pusher apps could not connect; set it to all, or remove the apps")
	}
	for i, a := range c.Pusher {
		addField := func(field, text string) { add(a.label()+": "+field, text) }
		a.check(addField)
		if problem := c.describeBadPrefix(a.KeyPrefix()); problem != "" {
			addField("prefix", problem)
		}
		for _, other := range c.Pusher[:i] {
			a.checkDiffers(&other, addField)
		}
	}
}

func (a *PusherApp) check(add func(field, text string)) {
	if !pusherID.MatchString(valueOrZero(a.ID)) {
		add("id", "must be 1 to 64 letters, digits and _ . -, and begin with a letter or a digit")
	}
	const keySyntax = "must be 1 to 128 letters, digits and _ . - = @ ~"
	if a.Key == nil {
		add("key", "missing: use the app key that the clients have")
	} else if !pusherKey.MatchString(*a.Key) {
		add("key", keySyntax)
	}
	if old := valueOrZero(a.OldKey); old != "" && !pusherKey.MatchString(old) {
		add("old_key", keySyntax)
	}
	if valueOrZero(a.Secret) == "" {
		add("secret", "missing: set secret or secret_file; create a secret with: openssl rand -hex 20")
	} else if string(*a.Secret) == valueOrZero(a.Key) {
		add("secret", "must differ from key, which every client knows")
	}
	if address := valueOrZero(a.WebhookURL); address != "" {
		if u, err := url.Parse(address); err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || hasInvalidPort(address) {
			add("webhook_url", "must be https://HOST/PATH, or http://HOST/PATH in a network that you trust")
		}
	}
	switch resume := time.Duration(valueOrZero(a.Resume)); {
	case resume > 0 && resume < time.Second:
		add("resume", "must be 1s or more, or 0s for events that are not stored")
	case resume == 0 && valueOrZero(a.ResumeFromID):
		add("resume_from_id", `needs stored events; also set resume, such as resume = "1h"`)
	}
}

// checkDiffers reports what would let a reach the channels or the clients of another app.
func (a *PusherApp) checkDiffers(other *PusherApp, add func(field, text string)) {
	otherKeys := []string{valueOrZero(other.Key), valueOrZero(other.OldKey)}
	for field, key := range map[string]string{"key": valueOrZero(a.Key), "old_key": valueOrZero(a.OldKey)} {
		if key != "" && slices.Contains(otherKeys, key) {
			add(field, other.label()+" has the same key; give each app its own")
		}
	}
	if valueOrZero(a.ID) == valueOrZero(other.ID) {
		add("id", "the ID is given twice; give each app its own")
	} else if overlaps(a.KeyPrefix(), other.KeyPrefix()) {
		add("prefix", fmt.Sprintf("%q overlaps the prefix %q of %s, so the apps would share channels", a.KeyPrefix(), other.KeyPrefix(), other.label()))
	}
}

const (
	maxPusherPrefixBytes = 100
	eventsKey            = "$gopush:events" // events.Key, which this package must not import
)

// describeBadPrefix returns why no app may have the given prefix, or "".
func (c *Config) describeBadPrefix(prefix string) string {
	switch err := message.CheckKey(prefix+"x", int(c.MaxKeyBytes)); {
	case prefix == "":
		return "must not be empty, because the app could then read and write every key"
	case len(prefix) > maxPusherPrefixBytes:
		return fmt.Sprintf("must have at most %d bytes", maxPusherPrefixBytes)
	case err != nil:
		return "no key begins with this prefix: " + err.Error()
	case overlaps(prefix, eventsKey):
		return fmt.Sprintf("%q overlaps %s, the key of the events", prefix, eventsKey)
	case c.PersonalKeyPrefix != "" && overlaps(prefix, c.PersonalKeyPrefix):
		return fmt.Sprintf("%q overlaps the personal keys, whose prefix is %q", prefix, c.PersonalKeyPrefix)
	case slices.ContainsFunc(c.NamespaceTable().PersonalPrefixes(), func(personal string) bool { return overlaps(prefix, personal) }):
		return fmt.Sprintf("%q overlaps the personal keys of a namespace with inbox = true", prefix)
	case slices.ContainsFunc(c.Namespaces.Personal(), func(personal string) bool { return overlaps(prefix, personal) }):
		return fmt.Sprintf("%q overlaps a namespace with personal = true", prefix)
	}
	return ""
}

// overlaps reports whether a key can begin with both prefixes.
func overlaps(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// pusherWarnings warns about mistyped secrets, and about settings that have no effect.
func (c *Config) pusherWarnings() (found Mistakes) {
	for _, a := range c.Pusher {
		add := func(field, text string) {
			found = append(found, Mistake{Setting: a.label() + ": " + field, Text: text})
		}
		if problem := diagnoseSecret(string(valueOrZero(a.Secret))); problem != "" {
			add("secret", problem+", unless it belongs to the secret")
		}
		if err := charset.CheckSecret(a.KeyPrefix()); err != nil {
			add("prefix", err.Error())
		}
		for _, n := range c.Namespaces {
			if valueOrZero(a.Resume) == 0 && valueOrZero(n.WakeAfter) > 0 && strings.HasPrefix(valueOrZero(n.Prefix), a.KeyPrefix()) {
				add("resume", "missing: "+namespaceLabel(*n.Prefix)+" sets wake_after, but only stored events wake users")
			}
		}
	}
	return found
}
