package command

import (
	"context"
	"errors"
	"slices"
	"strings"

	"gopush/internal/access/auth"
	"gopush/internal/access/hooks"
	"gopush/internal/base/parallel"
	"gopush/internal/message"
)

// Guard decides what the clients of public listeners may read. *clients.Guard implements it, and
// documents the methods. Only AskSubscribe blocks.
type Guard interface {
	Decide(action auth.Action, key string, pass message.VerifiedToken) auth.Verdict
	NeedsTokens() bool
	IsDefault(key string) bool
	ChecksToken(key, token string) bool
	IsConnectionToken(token string) bool
	AskSubscribe(ctx context.Context, from hooks.Caller, key, token string, identity message.VerifiedToken) (message.VerifiedToken, auth.Options, error)
}

// identityKey is the name under which a keyring holds a connection token. It cannot collide with a
// key, because keys are never empty.
const identityKey = ""

// maxConcurrentAsks is the number of keys of one command about which the backend is asked at once.
const maxConcurrentAsks = 32

// needs says which rights a command needs for its keys.
type needs struct{ subscribe, history, count bool }

// needs returns the rights that the command needs for its keys. XREAD and the commands of consumer
// groups deliver both stored and new messages, so they need both rights.
func (c *definition) needs() needs {
	isChannel := c.rights.has(keysAreChannels)
	follows := c.rights.has(growsGroups) || c.name == "xack" || strings.HasPrefix(c.name, "xread")
	return needs{subscribe: isChannel || follows, history: !isChannel, count: c.rights.has(countsSubscribers)}
}

// decide returns the best verdict that a credential of the session c gets for key, and the pass of
// that credential. A session has up to two: a token for the key, and a connection token.
func (s *Server) decide(c *Session, key string, n needs) (auth.Verdict, message.VerifiedToken) {
	best, pass := auth.Denied, message.VerifiedToken{}
	for _, name := range [...]string{key, identityKey} {
		if o := c.keyring().entry(name); o != nil && !o.isUnverified {
			if verdict := s.verdict(key, n, o.pass); verdict > best {
				best, pass = verdict, s.currentPass(o)
			}
		}
	}
	if best < auth.AskBackend {
		return s.verdict(key, n, message.VerifiedToken{}), message.VerifiedToken{}
	}
	return best, pass
}

func (s *Server) verdict(key string, n needs, pass message.VerifiedToken) auth.Verdict {
	verdict := auth.Allowed
	if n.subscribe {
		verdict = s.cfg.Guard.Decide(auth.Subscribe, key, pass)
	}
	if n.history {
		verdict = min(verdict, s.cfg.Guard.Decide(auth.History, key, pass))
	}
	if n.count {
		verdict = min(verdict, s.cfg.Guard.Decide(auth.Count, key, pass))
	}
	return verdict
}

// namesGuardedKeys reports whether namespaces decide about all keys of the command. A client may
// try such a command without having authenticated.
func (c *call) namesGuardedKeys() bool {
	if !c.session.is(guarded) || c.command.rights.has(skipKeyChecks) {
		return false
	}
	first, end, step := c.command.keyRange(c.args)
	for i := first; i < end; i += step {
		if c.server.cfg.Guard.IsDefault(string(c.args[i])) {
			return false
		}
	}
	return first < end
}

// checkGuardedKeys reports whether the Guard lets the session use the keys of the command. If not,
// it has either written an error reply or scheduled a question to the backend.
func (c *call) checkGuardedKeys() bool {
	if extra := c.session.extra; extra != nil && extra.askErr != nil {
		c.refuseAsked(extra.askErr)
		extra.askErr = nil
		return false
	}
	var questions []authorizedKey
	first, end, step := c.command.keyRange(c.args)
	for i := first; i < end; i += step {
		key := string(c.args[i])
		switch verdict, pass := c.server.decide(c.session, key, c.command.needs()); verdict {
		case auth.Allowed:
		case auth.AskBackend:
			questions = append(questions, authorizedKey{key: key, pass: pass})
		default:
			if c.command.needs().subscribe && !c.server.cfg.Guard.IsDefault(key) {
				c.server.reportRefusal(key, c.session.Identity().User, auth.ErrNotAllowed)
			}
			c.error(c.noPermissionText())
			return false
		}
	}
	if len(questions) > 0 {
		c.scheduleAsk(questions)
		return false
	}
	if first < end {
		c.session.set(admitted, true)
	}
	return true
}

func (s *Server) reportRefusal(key, user string, err error) {
	if s.cfg.Refused != nil {
		s.cfg.Refused(key, user, err)
	}
}

// refuseAsked writes the reply to a command that the backend has not allowed.
func (c *call) refuseAsked(err error) {
	if errors.Is(err, message.ErrToken) {
		c.error(c.noPermissionText())
	} else {
		c.errorf("TRYAGAIN %v", err)
	}
}

// scheduleAsk schedules a step that asks the subscribe hook about the given keys, each with the
// pass that identifies the client. The command is repeated after that step.
func (c *call) scheduleAsk(questions []authorizedKey) {
	server, ring := c.server, c.session.keyring()
	if len(ring)+len(questions) > maxOpenKeys {
		c.errorReply(errTooManyOpenKeys)
		return
	}
	for i := range questions {
		questions[i].removals = server.cfg.Removals.Count()
		if o := ring.entry(questions[i].key); o != nil {
			questions[i].token = o.token
		}
	}
	c.step.Kind = Check
	c.step.Ask = func(ctx context.Context, from hooks.Caller) func(*Session) {
		err := parallel.Each(len(questions), maxConcurrentAsks, func(i int) (err error) {
			o := &questions[i]
			user := o.pass.User()
			o.pass, _, err = server.cfg.Guard.AskSubscribe(ctx, from, o.key, o.token, o.pass)
			if err != nil {
				server.reportRefusal(o.key, user, err)
			}
			server.setRecheckTime(o)
			return err
		})
		return func(s *Session) { s.applyAnswers(questions, err) }
	}
}

// applyAnswers adds the keys that the backend has allowed to the keyring. If err is not nil, it
// keeps err for the repeated command instead.
func (s *Session) applyAnswers(answers []authorizedKey, err error) {
	extra := s.ensureExtra()
	if extra.askErr = err; err == nil {
		for _, o := range answers {
			extra.keyring.put(o)
		}
	}
}

// isFromBackend reports whether the subscribe hook has granted the access to o.key.
func (o *authorizedKey) isFromBackend() bool { return o.pass.Proof() == message.BackendProof }

// forgetAnswers removes the keys to which the subscribe hook has granted access. It is called when
// the connection token ends, because the backend has allowed these keys for the user of that token.
func (k *keyring) forgetAnswers() {
	*k = slices.DeleteFunc(*k, func(o authorizedKey) bool { return o.isFromBackend() })
}

// Identity returns the identity that the tokens of the session name, or the zero value.
func (s *Session) Identity() message.Identity {
	// The connection token, which is the only one with info, sorts first.
	for _, o := range s.keyring() {
		if o.pass.User() != "" {
			return o.pass.Bearer.Identity
		}
	}
	return message.Identity{}
}

// MaySubscribe reports whether the session c may subscribe to key. It does not check tokens again.
func (s *Server) MaySubscribe(c *Session, key string) bool {
	if !c.is(guarded) {
		return c.keyring().entry(key) != nil || !c.is(needsTokens)
	}
	verdict, _ := s.decide(c, key, needs{subscribe: true})
	return verdict == auth.Allowed
}
