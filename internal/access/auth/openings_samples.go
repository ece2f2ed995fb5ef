package auth

import "gopush/internal/message"

// Access.Openings finds out whether a change of settings lets more clients read the keys of a
// prefix. It does not compare the settings themselves. It lets a few made-up clients ask for
// made-up keys, under the old and under the new settings, and compares the answers.

// sampleName serves as a made-up user ID, and as the end of a made-up key. No configured prefix
// contains a zero byte, so a prefix followed by sampleName never matches a longer prefix.
const sampleName = "\x00"

// sampleReader is a made-up client that stands for a group of clients; see Access.Openings.
type sampleReader struct {
	description string
	user        string // empty for an anonymous client
	proof       message.Proof
	key         sampleKey // the key that the client wants to read
}

// sampleKey is the form of a made-up key. The examples are for the prefix "chat" and the separator
// of namespaces ":". N stands for sampleName.
type sampleKey uint8

const (
	plainKey            sampleKey = iota // "chatN"
	keyOfOwner                           // "chatN#owner"
	privateKey                           // "$chatN"
	unknownNamespaceKey                  // "chatN:", a key in the namespace "chatN"
)

// sampleReaders lists the widest groups first. It is never changed.
var sampleReaders = [...]sampleReader{
	{description: "every client"},
	{description: "every user", user: "other"},
	{description: "clients with a token for the key", user: "other", proof: message.TokenProof},
	{description: "the user whose personal key it is", user: sampleName},
	{description: "every user, in keys whose namespace does not exist", user: "other", key: unknownNamespaceKey},
	{description: "other users than those that a key names after #", user: "other", key: keyOfOwner},
	{description: "the users that a key names after #", user: "owner", key: keyOfOwner},
	{description: "clients without a token, in keys that begin with $", user: "other", key: privateKey},
}

// build returns the key of the form k for a prefix.
func (k sampleKey) build(prefix, separator string) string {
	plain := prefix + sampleName
	switch k {
	case keyOfOwner:
		return plain + "#owner"
	case privateKey:
		return privateMarker + plain
	case unknownNamespaceKey:
		return plain + separator
	}
	return plain
}

// gain returns how well s can read the keys of prefix after a change of settings, if that is better
// than before on any protocol. Otherwise it returns unreadable.
func (s sampleReader) gain(prefix string, before, after *Access) readability {
	key := s.key.build(prefix, before.Namespaces.Separator())

	// The key "$chatN" has the policy of "chat" only if namespaces have a separator. If it has
	// another policy, it says nothing about "chat". The empty prefix, however, covers every key.
	if s.key == privateKey && prefix != "" {
		if after.Namespaces.For(key) != after.Namespaces.For(prefix) {
			return unreadable
		}
	}

	// Protocols differ in whether the setting "rules" applies to them, so try both kinds.
	best := unreadable
	for _, withRules := range [...]bool{false, true} {
		q := Query{Key: key, User: s.user, Proof: s.proof, IsConnected: s.user != "", WithRules: withRules}
		if now := after.readabilityFor(q); now > before.readabilityFor(q) {
			best = max(best, now)
		}
	}
	return best
}
