package command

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

// checkAccess reports whether the session may run the command now. If it returns false, it has
// either written an error reply or scheduled a token check that must run first.
func (c *call) checkAccess() bool {
	rights := c.command.rights
	switch {
	case !rights.has(beforeAuth) && !c.server.isAuthenticated(c.session) && !c.namesGuardedKeys():
		c.refuseUnauthenticated()
	case rights.has(adminOnly) && !c.session.is(admin):
		c.errorf("NOPERM this user has no permissions to run the '%s' command: this is a public listener, use an admin listener (by default port 6970)", c.command.fullName)
	case !c.checkRight(c.command.right):
	case !rights.has(skipKeyChecks) && !c.checkKeys():
	case rights.has(growsGroups) && !c.checkGroupSpace():
	case !rights.has(inSubscriberMode) && c.inSubscriberMode():
		c.errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", c.command.fullName)
	default:
		return true
	}
	return false
}

// refuseUnauthenticated writes the error of Redis for a missing password. If only a default asks
// for the password, the operator may not know of it, so the error then names the setting.
func (c *call) refuseUnauthenticated() {
	caller := c.session.caller()
	caller.NoteRefusal("a Redis command")
	if caller.NeedsKeyByDefault() {
		c.error(textNoAuth + " Send an API key with AUTH; local programs need none only with api_keys_on_loopback = false.")
		return
	}
	c.error(textNoAuth)
}

// inSubscriberMode reports whether the session is in RESP2 subscriber mode, in which ordinary
// replies could not be distinguished from delivered messages.
func (c *call) inSubscriberMode() bool { return !c.resp3 && c.session.Subscriptions != Subscriptions{} }

// isAuthenticated reports whether c has sent a credential that is still valid, or needs none.
func (s *Server) isAuthenticated(c *Session) bool {
	return !c.Anonymous() && (!c.is(apiKey) || s.recheckAPIKey(c))
}

// recheckAPIKey reports whether the API key that c sent is still valid and has not lost any rights.
// If not, it marks the session as revoked.
func (s *Server) recheckAPIKey(c *Session) bool {
	presented := &c.extra.apiKey
	if s.cfg.APIKeys == nil {
		return true
	}
	generation := s.cfg.APIKeys()
	if generation == presented.generation {
		return true
	}
	key := s.findAPIKey(presented.hash)
	// An API key that has lost a right is treated as revoked. The connection is then closed, so
	// that no subscription outlives the right that allowed it.
	if s.cfg.APIKeyHash == nil || !s.cfg.APIKeyHash(presented.name, presented.hash) || lostRight(presented.key, key) {
		c.set(apiKey, false)
		c.set(revoked, true)
		*presented = presentedAPIKey{}
		return false
	}
	presented.generation, presented.key = generation, key
	return true
}

// CloseRevoked closes the admin connections whose API key is no longer valid. If programs on this
// machine now need an API key, it also closes their connections that have not sent an API key. It
// returns the number of closed connections. API keys are otherwise checked only when a command
// arrives, and a subscriber may never send another command.
func (s *Server) CloseRevoked(ctx context.Context) int {
	return s.cfg.Clients.KillClients(ctx, func(client *Client) bool {
		c := client.Session
		if c.is(apiKey) {
			return !s.recheckAPIKey(c)
		}
		return c.is(revoked) || c.is(admin) && c.caller().IsLocal() && c.caller().NeedsKey()
	})
}

// checkKeys reports whether all keys of the command are valid and accessible to the session. If
// not, it has either written an error reply or scheduled a token check that must run first.
func (c *call) checkKeys() bool {
	var stale []authorizedKey
	maxBytes, since := c.limits().MaxKeyBytes, c.server.cfg.Issuer.Stamp()
	first, end, step := c.command.keyRange(c.args)
	for i := first; i < end; i += step {
		if !c.checkKey(c.args[i], maxBytes) || !c.checkOpened(c.args[i], &stale) {
			return false
		}
	}
	if first < end && !c.checkEntry(c.session.keyring().entry(identityKey), &stale) {
		return false
	}
	if len(stale) > 0 {
		c.scheduleTokenCheck(stale)
		return false
	}
	return c.session.is(admin) || c.grantKeys(since)
}

// checkKey reports whether key is valid and has at most maxBytes bytes. If not, it writes an error
// reply.
func (c *call) checkKey(key []byte, maxBytes int) bool {
	if isPrintableKey(key, maxBytes) {
		return true
	}
	err := message.CheckKey(string(key), maxBytes)
	if err != nil {
		c.errorReply(err)
	}
	return err == nil
}

// isPrintableKey reports whether key consists of 1 to maxBytes printable ASCII characters. It is a
// fast path that accepts most valid keys without an allocation.
func isPrintableKey(key []byte, maxBytes int) bool {
	for _, b := range key {
		if b < ' ' || b >= utf8.RuneSelf-1 {
			return false
		}
	}
	return 0 < len(key) && len(key) <= maxBytes
}
