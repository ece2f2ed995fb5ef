package redis

import (
	"context"
	"unicode/utf8"

	"gopush/internal/message"
)

const (
	textNoAuth    = "NOAUTH Authentication required."
	textWrongPass = "WRONGPASS invalid username-password pair or user is disabled."
	textNoKey     = "NOPERM this user has no permissions to access one of the keys used as arguments"
	textNoChannel = "NOPERM this user has no permissions to access one of the channels used as arguments"
)

// allowed reports whether the session may run the command now. If not, allowed has either written
// an error reply or scheduled a token check that must run first.
func (c *call) allowed() bool {
	rights := c.command.rights
	switch {
	case !rights.has(anybody) && !c.server.authenticated(c.session):
		c.error(textNoAuth)
	case rights.has(adminOnly) && !c.session.is(admin):
		c.errorf("NOPERM this user has no permissions to run the '%s' command: this is a public listener, use an admin listener (by default port 6970)", c.command.full)
	case !c.has(c.command.right):
	case !rights.has(unchecked) && !c.mayUseKeys():
	case rights.has(growsGroups) && !c.mayGrowGroups():
	case !rights.has(subscribed) && c.onlySubscribed():
		c.errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", c.command.full)
	default:
		return true
	}
	return false
}

// mayGrowGroups reports whether the store has space for a command that adds to consumer groups. If
// there is no space, it replies to the client with the error code that a full Redis uses.
func (c *call) mayGrowGroups() bool {
	admit := c.server.cfg.AdmitGroupWrite
	if c.session.is(admin) || admit == nil || admit() == nil {
		return true
	}
	c.error("OOM the rest of the store is reserved for backends, try again later")
	return false
}

// onlySubscribed reports whether the session is in RESP2 subscriber mode, in which ordinary replies
// could not be distinguished from delivered messages.
func (c *call) onlySubscribed() bool { return !c.three && c.session.Subscriptions != Subscriptions{} }

// authenticated reports whether c has sent a credential that is still valid, or needs none.
func (s *Server) authenticated(c *Session) bool {
	return !c.Anonymous() && (!c.is(apiKey) || s.keepsAPIKey(c))
}

// keepsAPIKey reports whether the API key that c sent is still valid and has not lost any rights.
// If not, it marks the session as revoked.
func (s *Server) keepsAPIKey(c *Session) bool {
	shown := &c.more.shown
	if s.cfg.APIKeys == nil {
		return true
	}
	generation := s.cfg.APIKeys()
	if generation == shown.generation {
		return true
	}
	key := s.rightsOf(shown.hash)
	// Losing a right also ends the session's subscriptions.
	if s.cfg.APIKeyHash == nil || !s.cfg.APIKeyHash(shown.name, shown.hash) || lost(shown.key, key) {
		c.set(apiKey, false)
		c.set(revoked, true)
		*shown = shownKey{}
		return false
	}
	shown.generation, shown.key = generation, key
	return true
}

// EndRevoked closes the admin connections whose API key is no longer valid, and those of local
// programs that sent no API key but now need one. It returns the number of closed connections.
// Without this call, a subscriber would never be checked again, because it sends no commands.
func (s *Server) EndRevoked(ctx context.Context) int {
	return s.cfg.Clients.KillClients(ctx, func(client *Client) bool {
		c := client.Session
		if c.is(apiKey) {
			return !s.keepsAPIKey(c)
		}
		return c.is(revoked) || c.is(admin) && c.from().Local() && c.from().NeedsKey()
	})
}

// mayUseKeys reports whether all keys of the command are valid and accessible to the session. If
// not, it has either written an error reply or scheduled a token check that must run first.
func (c *call) mayUseKeys() bool {
	var stale []opened
	most := c.limits().MaxKeyBytes
	for i, end, step := c.command.keysOf(c.args); i < end; i += step {
		if !c.goodKey(c.args[i], most) || c.session.is(tokens) && !c.isOpen(c.args[i], &stale) {
			return false
		}
	}
	if len(stale) > 0 {
		c.check(stale)
	}
	return len(stale) == 0
}

// goodKey reports whether key is valid and has at most most bytes. If not, it writes an error
// reply.
func (c *call) goodKey(key []byte, most int) bool {
	if plain(key, most) {
		return true
	}
	err := message.CheckKey(string(key), most)
	if err != nil {
		c.failed(err)
	}
	return err == nil
}

// plain reports whether key consists of 1 to most printable ASCII characters. It is a fast path
// that accepts most valid keys without an allocation.
func plain(key []byte, most int) bool {
	for _, b := range key {
		if b < ' ' || b >= utf8.RuneSelf-1 {
			return false
		}
	}
	return 0 < len(key) && len(key) <= most
}
