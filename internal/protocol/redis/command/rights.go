package command

import (
	"crypto/sha256"
	"strings"
)

// APIKey is the API key with which an admin has authenticated. *auth.APIKey implements it.
type APIKey interface {
	String() string // returns the API key's name
	// CheckRight returns nil if the API key has the right, which is "read", "push" or "admin".
	// Otherwise it returns an error that explains the refusal.
	CheckRight(right string) error

	// IsLimited reports whether the API key has its rights only for some keys. CheckRight then
	// always fails, and only CheckKey can admit a command.
	IsLimited() bool
	CheckKey(right, key string) error

	CountRequest()
}

// The rights of API keys.
const (
	readRight  = "read"  // needed for commands that reveal no payload and change nothing
	pushRight  = "push"  // needed for XADD, PUBLISH and SPUBLISH
	adminRight = "admin" // needed for all other restricted commands
)

const (
	// readCommands lists the commands that need only the read right.
	readCommands = `info time config|get exists type ttl pttl scan dbsize memory|usage xlen xpending xinfo|groups xinfo|consumers
pubsub|channels pubsub|shardchannels pubsub|numsub pubsub|shardnumsub pubsub|numpat client|list`

	// unrestrictedCommands lists the commands that every API key may use. They concern only the
	// connection or the command table.
	unrestrictedCommands = `auth hello quit reset ping echo select role unsubscribe sunsubscribe punsubscribe client|id client|getname client|setname client|setinfo
client|info client|reply client|no-touch client|no-evict client|capa client|getredir command command|count command|docs command|info command|list command|getkeys`
)

// requiredRight returns the right that an API key needs for a command, or "" if it needs none. A
// command that is in no list needs the admin right, so that new commands are restricted by default.
func requiredRight(c *definition) string {
	switch {
	case c.rights.has(hidden), c.name == "help", containsWord(unrestrictedCommands, c.fullName):
		return ""
	case IsPush([]byte(c.fullName)):
		return pushRight
	case containsWord(readCommands, c.fullName):
		return readRight
	}
	return adminRight
}

// containsWord reports whether name is one of the words of list.
func containsWord(list, name string) bool {
	for word := range strings.FieldsSeq(list) {
		if word == name {
			return true
		}
	}
	return false
}

// checkRight reports whether the session has the given right. If not, it writes an error reply.
// Only sessions with an API key can lack a right.
func (c *call) checkRight(right string) bool {
	key := c.session.apiKey()
	if right == "" || key == nil {
		return true
	}

	// Pushes are the only commands for a limited API key. Their first argument is their only key.
	var err error
	if right == pushRight && key.IsLimited() {
		err = key.CheckKey(right, string(c.args[1]))
	} else {
		err = key.CheckRight(right)
	}
	if err != nil {
		c.error("NOPERM " + err.Error())
	}
	return err == nil
}

// apiKey returns the API key with which the session has authenticated, or nil.
func (c *Session) apiKey() APIKey {
	if !c.is(apiKey) {
		return nil
	}
	return c.extra.apiKey.key
}

// countRequest counts a finished command for the session's API key, if it has one.
func (c *Session) countRequest() {
	if key := c.apiKey(); key != nil {
		key.CountRequest()
	}
}

// findAPIKey returns the API key whose secret has the given SHA-256. A nil result means that no
// restrictions apply.
func (s *Server) findAPIKey(hash [sha256.Size]byte) APIKey {
	if s.cfg.Rights == nil {
		return nil
	}
	return s.cfg.Rights(hash)
}

// lostRight reports whether an API key has lost a right for all keys. The parameter "before" is the
// old version of the API key, and the parameter "now" is its current version. A limited API key
// needs no such check, because none of its commands lasts.
func lostRight(before, now APIKey) bool {
	if before == nil || now == nil {
		return before != now
	}
	for _, right := range []string{readRight, pushRight, adminRight} {
		if before.CheckRight(right) == nil && now.CheckRight(right) != nil {
			return true
		}
	}
	return false
}
