package command

import (
	"context"
	"crypto/sha256"
	"strconv"

	"gopush/internal/message"
)

const (
	flagsAlways = "noscript loading stale fast no_auth allow_busy"
	flagsFast   = "loading stale fast"
	aclFast     = "fast connection"
	aclSlow     = "slow connection"
)

// redisVersion is the version of Redis whose replies this package reproduces.
const redisVersion = "7.0.15"

// connectionCommands returns the commands that concern the connection itself.
func connectionCommands() []definition {
	group := func(summary, since string) commandDoc { return commandDoc{summary, since, "connection"} }
	return []definition{
		{
			name: "auth", arity: -2, flags: flagsAlways, categories: aclFast, rights: beforeAuth,
			docs: group("Opens a key with a token; with an API key on an admin listener", "1.0.0"), run: authCommand,
		},
		{
			name: "hello", arity: -1, flags: flagsAlways, categories: aclFast, rights: beforeAuth,
			docs: group("Handshake with Redis", "6.0.0"), run: hello,
		},
		{
			name: "ping", arity: -1, flags: "fast", categories: aclFast, rights: inSubscriberMode,
			docs: group("Ping the server", "1.0.0"), run: ping,
		},
		{
			name: "echo", arity: 2, flags: flagsFast, categories: aclFast,
			docs: group("Echo the given string", "1.0.0"), run: func(c *call) { c.bulk(c.args[1]) },
		},
		{
			name: "quit", arity: -1, flags: flagsAlways, categories: aclFast, rights: beforeAuth | inSubscriberMode,
			docs: group("Close the connection", "1.0.0"), run: quit,
		},
		{
			name: "reset", arity: 1, flags: flagsAlways, categories: aclFast, rights: beforeAuth | inSubscriberMode,
			docs: group("Reset the connection", "6.2.0"), run: reset,
		},
		{
			name: "select", arity: 2, flags: flagsFast, categories: aclFast,
			docs: group("Change the selected database for the current connection", "1.0.0"), run: selectDB,
		},
	}
}

func ping(c *call) {
	switch {
	case len(c.args) > 2:
		c.arityError()
	case c.inSubscriberMode():
		c.array(2)
		c.text("pong")
		c.bulk(append([]byte(nil), c.argument(1)...))
	case len(c.args) == 2:
		c.bulk(c.args[1])
	default:
		c.simple("PONG")
	}
}

// argument returns the nth argument, or nil.
func (c *call) argument(n int) []byte {
	if n < len(c.args) {
		return c.args[n]
	}
	return nil
}

func quit(c *call) {
	c.ok()
	c.step.Kind = Close
}

// reset implements RESET, which restores the initial state of the session.
func reset(c *call) {
	s := c.session
	from := s.caller()
	*s = Session{
		id:            s.id,
		Subscriptions: s.Subscriptions,
		state:         s.state & (admin | needsTokens | guarded | mutedOnce),
		lastCommand:   s.lastCommand,
	}
	if s.is(admin) {
		s.ensureExtra().caller = from
	}
	c.simple("RESET")
	c.step.Kind = Reset
}

func selectDB(c *call) {
	switch n, err := strconv.ParseInt(string(c.args[1]), 10, 64); {
	case err != nil:
		c.error(textNotInt)
	case n != 0:
		c.error("ERR DB index is out of range")
	default:
		c.ok()
	}
}

const (
	textNotInt = "ERR value is not an integer or out of range"
	textName   = "ERR Client names cannot contain spaces, newlines or special characters."
)

// authCommand implements AUTH KEY TOKEN and AUTH JWT on public listeners, and AUTH [NAME] APIKEY on
// admin listeners.
func authCommand(c *call) {
	name, secret := "", string(c.args[len(c.args)-1])
	switch {
	case len(c.args) > 3:
		c.syntaxError()
		return
	case len(c.args) == 3:
		name = string(c.args[1])
	case c.session.is(needsTokens) && !c.isConnectionToken(name, secret):
		c.error("ERR a key is opened with its name and a token: AUTH KEY TOKEN")
		return
	}
	c.authenticate(name, secret, func(r *reply) { r.ok() }, nil)
}

// authenticate checks the secret that a client sent with AUTH or HELLO. For a client that needs
// tokens, the secret is a token for the key with the given name. For an admin, it is the secret of
// an API key. If the secret is valid, authenticate calls writeReply. It also calls the function in
// the parameter named then, unless that is nil, to update the session.
func (c *call) authenticate(name, secret string, writeReply func(*reply), then func(*Session)) {
	if c.isConnectionToken(name, secret) {
		c.checkToken(identityKey, secret, writeReply, then)
		return
	}
	if c.session.is(needsTokens) || c.session.is(guarded) && name != "" && c.server.cfg.Guard.ChecksToken(name, secret) {
		c.openKey(name, secret, writeReply, then)
		return
	}
	if c.session.is(admin) && !c.server.authenticateAPIKey(c.session, name, secret) {
		c.error(textWrongPass)
		return
	}
	writeReply(&c.reply)
	if then != nil {
		then(c.session)
	}
}

// isConnectionToken reports whether a client has sent a connection token instead of a token for a
// key. Client libraries send the name "default" if they have only a password.
func (c *call) isConnectionToken(name, secret string) bool {
	return c.session.is(guarded) && (name == "" || name == "default") && c.server.cfg.Guard.IsConnectionToken(secret)
}

// authenticateAPIKey authenticates c with an API key, and reports whether the API key is valid.
func (s *Server) authenticateAPIKey(c *Session, name, secret string) bool {
	var generation any
	if s.cfg.APIKeys != nil {
		generation = s.cfg.APIKeys()
	}
	if s.cfg.APIKey == nil || !s.cfg.APIKey(name, secret) {
		return false
	}
	c.set(apiKey, true)
	c.set(revoked, false)
	hash := sha256.Sum256([]byte(secret))
	c.ensureExtra().apiKey = presentedAPIKey{name: name, hash: hash, key: s.findAPIKey(hash), generation: generation}
	return true
}

// openKey grants the session access to key if the token is valid for that key. On success, it calls
// the two functions as call.authenticate describes. Otherwise it writes an error reply.
func (c *call) openKey(key, token string, writeReply func(*reply), then func(*Session)) {
	if !c.checkKey([]byte(key), c.limits().MaxKeyBytes) {
		return
	}
	if ring := c.session.keyring(); len(ring) >= maxOpenKeys {
		if _, found := ring.find(key); !found {
			c.errorReply(errTooManyOpenKeys)
			return
		}
	}
	c.checkToken(key, token, writeReply, then)
}

// checkToken schedules the check of a token, and adds the token to the keyring if it is valid. It
// replies as openKey does.
func (c *call) checkToken(key, token string, writeReply func(*reply), then func(*Session)) {
	server, user := c.server, c.session.Identity().User
	c.scheduleThen(func(ctx context.Context, r *reply) func(*Session) {
		o := authorizedKey{key: key, token: token}
		server.authorize(ctx, &o)
		switch {
		case user != "" && o.credential.User() != "" && o.credential.User() != user:
			r.error("WRONGPASS the token names another user than the earlier tokens of this connection")
			return nil
		case o.checkErr == nil:
			writeReply(r)
		case isTokenRefused(o.checkErr):
			r.error(textWrongPass)
			return nil
		default:
			r.errorReply(o.checkErr)
			return nil
		}
		if o.credential.Kind == message.ConnectionToken {
			o.key = identityKey // A connection token counts for all keys.
		}
		return func(s *Session) {
			s.ensureExtra().keyring.put(o)
			if then != nil {
				then(s)
			}
		}
	})
}
