package redis

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/parallel"
)

// keyring holds the keys that a session has opened with tokens, sorted by key.
type keyring []opened

// opened is a key that a session may read.
type opened struct {
	key, token string
	pass       message.Pass
	look       time.Time // when pass must be checked again; zero means never
	proof      proof
	failed     error // error of the last check; reported once, to the next command
}

// proof records when a token was last found valid.
type proof struct {
	at          time.Time
	revocations uint64 // the value of Config.Revocations at that time
}

const (
	// maxOpened is how many keys a session may open.
	maxOpened = 1024
	// proofLasts is how long a successful token check is trusted, provided that no token is
	// revoked.
	proofLasts = 60 * time.Second
)

var errTooManyOpened = errors.New("too many keys opened on this connection: use another one")

// find returns the index of key, or the index at which it would be inserted.
func (k keyring) find(key string) (at int, found bool) {
	return slices.BinarySearchFunc(k, key, func(o opened, key string) int { return cmp.Compare(o.key, key) })
}

// findBytes is like find, but does not allocate a string for key.
func (k keyring) findBytes(key []byte) (at int, found bool) {
	return slices.BinarySearchFunc(k, key, func(o opened, key []byte) int {
		switch {
		case o.key < string(key):
			return -1
		case o.key > string(key):
			return 1
		}
		return 0
	})
}

// put adds o, or replaces the entry with the same key.
func (k *keyring) put(o opened) {
	at, found := k.find(o.key)
	if found {
		(*k)[at] = o
		return
	}
	*k = slices.Insert(*k, at, o)
}

// remove withdraws the session's access to key.
func (k *keyring) remove(key string) {
	if at, found := k.find(key); found {
		*k = slices.Delete(*k, at, at+1)
	}
}

// isOpen reports whether the session has opened key. If not, it writes an error reply. If the key
// is open but its token must be checked again, isOpen adds the entry to stale.
func (c *call) isOpen(key []byte, stale *[]opened) bool {
	ring := c.session.keyring()
	at, found := ring.findBytes(key)
	if !found {
		c.error(c.refusal())
		return false
	}
	o := &ring[at]
	if err := o.failed; err != nil {
		o.failed = nil
		c.failed(err)
		return false
	}
	if c.server.outdated(o) {
		*stale = append(*stale, *o)
	}
	return true
}

// refusal returns the error text for a key that the session has not opened.
func (c *call) refusal() string {
	if c.command.rights.has(asChannels) {
		return textNoChannel
	}
	return textNoKey
}

// outdated reports whether the token of o must be checked again before a command uses the key.
func (s *Server) outdated(o *opened) bool {
	return s.cfg.Now().Sub(o.proof.at) >= proofLasts || s.cfg.Revocations() != o.proof.revocations || s.isDue(o)
}

// check schedules a Check step that verifies the tokens in stale again.
func (c *call) check(stale []opened) {
	server := c.server
	c.step.Kind = Check
	c.step.Work = func(ctx context.Context, dst []byte) ([]byte, func(*Session)) {
		parallel.Each(len(stale), server.callsAtOnce(), func(i int) error {
			server.authorize(ctx, &stale[i])
			return nil
		})
		return dst, func(s *Session) { s.checked(stale) }
	}
}

// authorize checks the token of o and stores the result in o.
func (s *Server) authorize(ctx context.Context, o *opened) {
	o.proof = proof{at: s.cfg.Now(), revocations: s.cfg.Revocations()}
	o.pass, o.failed = s.cfg.Authorize(ctx, o.key, o.token)
	s.setLook(o)
}

// checked applies the results of call.check to the session's keyring.
func (s *Session) checked(looked []opened) {
	ring := &s.also().opened
	for _, o := range looked {
		switch {
		case o.failed == nil:
			ring.put(o)
		case refused(o.failed):
			ring.remove(o.key)
		default:
			o.proof = proof{}
			ring.put(o)
		}
	}
}

// refused reports whether err means that a token is invalid, as opposed to a failure to check it.
func refused(err error) bool {
	return errors.Is(err, message.ErrToken) || errors.Is(err, message.ErrUnknownKey)
}

// Tag returns the tag of the token with which s opened key, or 0 if s sent no token for it.
func (s *Session) Tag(key string) uint64 {
	ring := s.keyring()
	if at, found := ring.find(key); found {
		return ring[at].pass.Tag()
	}
	return 0
}

// OpensKeys reports whether s must open a key with a token before reading it.
func (s *Session) OpensKeys() bool { return s.is(tokens) }

// Opened reports whether s may read key, according to the last check. A key is closed again when a
// check finds that its token is no longer valid.
func (s *Session) Opened(key string) bool {
	_, found := s.keyring().find(key)
	return found || !s.is(tokens)
}

func (s *Session) keyring() keyring {
	if s.more == nil {
		return nil
	}
	return s.more.opened
}

// Pass returns the pass with which c may read key. It is the zero Pass if c needs no token.
func (s *Server) Pass(c *Session, key string) message.Pass {
	ring := c.keyring()
	at, found := ring.find(key)
	if !found {
		return message.Pass{}
	}
	pass := ring[at].pass
	if look := ring[at].look; !look.IsZero() {
		pass.Again = max(look.Sub(s.cfg.Now()), 1)
	}
	return pass
}
