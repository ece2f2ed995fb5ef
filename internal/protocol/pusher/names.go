package pusher

import (
	"errors"
	"fmt"
	"strings"

	"gopush/internal/message"
)

// These are the limits on names, in bytes.
const (
	maxNameBytes     = 200 // of a channel or an event, as in Pusher's libraries
	maxUserIDBytes   = 128
	maxSocketIDBytes = 64
)

// The beginning of a channel's name decides how the channel behaves.
const (
	privatePrefix   = "private-"
	encryptedPrefix = "private-encrypted-"
	presencePrefix  = "presence-"
	userPrefix      = "#server-to-user-" // followed by the ID of the only user who may subscribe
	cachePrefix     = "cache-"           // may follow one of the first three prefixes
)

// channelKind says who may subscribe to a channel.
type channelKind uint8

const (
	publicChannel channelKind = iota
	privateChannel
	encryptedChannel
	presenceChannel
	userChannel
)

// kindOf returns the kind of a channel, and reports whether it is a cache channel.
func kindOf(channel string) (kind channelKind, isCache bool) {
	prefix := ""
	switch {
	case strings.HasPrefix(channel, encryptedPrefix):
		kind, prefix = encryptedChannel, encryptedPrefix
	case strings.HasPrefix(channel, privatePrefix):
		kind, prefix = privateChannel, privatePrefix
	case strings.HasPrefix(channel, presencePrefix):
		kind, prefix = presenceChannel, presencePrefix
	case strings.HasPrefix(channel, userPrefix):
		return userChannel, false
	}
	return kind, strings.HasPrefix(channel[len(prefix):], cachePrefix)
}

// checkChannel returns an error that says why channel is not the name of a channel, or nil. The
// caller must also check that the channel's key fits into max_key_bytes.
func checkChannel(channel string) error {
	if id, ok := strings.CutPrefix(channel, userPrefix); ok {
		return checkUserID(id)
	}
	if channel == "" || len(channel) > maxNameBytes {
		return fmt.Errorf("the name of a channel must have 1 to %d characters, and this one has %d", maxNameBytes, len(channel))
	}
	for _, r := range channel {
		if !isChannelRune(r) {
			return fmt.Errorf("the name of the channel %q contains %q; use only letters, digits and _ - = @ , . ;", channel, r)
		}
	}
	return nil
}

func isChannelRune(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("_-=@,.;", r)
}

// checkUserID returns an error that says why id is not the ID of an app's user, or nil.
func checkUserID(id string) error {
	if id == "" || len(id) > maxUserIDBytes {
		return fmt.Errorf("the ID of a user must have 1 to %d bytes, and this one has %d", maxUserIDBytes, len(id))
	}
	// The ID is a part of the key of the user's channel.
	if message.CheckKey(id, maxUserIDBytes) != nil {
		return errors.New("the ID of a user must be UTF-8 without control characters")
	}
	return nil
}

// checkEventName returns an error that says why a backend or a client must not send an event with
// this name, or nil.
func checkEventName(name string) error {
	switch {
	case name == "" || len(name) > maxNameBytes:
		return fmt.Errorf("the name of an event must have 1 to %d bytes, and this one has %d", maxNameBytes, len(name))
	case isReservedEvent(name):
		return fmt.Errorf("the event %q has a name that is reserved for the protocol", name)
	}
	return nil
}

func isReservedEvent(name string) bool {
	return strings.HasPrefix(name, "pusher:") || strings.HasPrefix(name, "pusher_internal:")
}

// isSocketID reports whether s is two numbers with a dot between them.
func isSocketID(s string) bool {
	first, second, _ := strings.Cut(s, ".")
	return len(s) <= maxSocketIDBytes && isDigits(first) && isDigits(second)
}

func isDigits(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r < '0' || r > '9' })
}

// eventTag is the tag of a message that holds the name of its event.
const eventTag = "event"

// eventOf returns the name of the event that a message with the given Meta is sent as. It is
// "message" if the push has not named a valid event.
func eventOf(meta *message.Meta) string {
	if meta == nil || checkEventName(meta.Tags[eventTag]) != nil {
		return "message"
	}
	return meta.Tags[eventTag]
}
