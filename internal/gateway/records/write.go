package records

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net/netip"
	"strings"
	"time"
	"unicode/utf8"
)

// Connection holds the details of a connection that all its subscriptions share.
type Connection struct {
	ID       uint64 // see Record.Connection; at most 40 bits
	Address  netip.AddrPort
	Proxied  bool
	Protocol string
	User     string // empty if the connection has no user
}

// Subscription describes the start of a subscription.
type Subscription struct {
	Key       string // empty for a pattern, or if the connection has too many keys
	Token     uint32 // the first 4 bytes of the token's hash, or 0; see TokenOf
	Device    string // a valid device name, or empty
	Resumed   bool   // the client asked for the stored messages with an ID above From
	From      int64  // start ID: only messages with a higher ID are sent
	HasFilter bool
}

// End describes how a subscription or a connection ended.
type End struct {
	Reason         string        // All fields except Duration have the same meaning as in Record.
	Duration       time.Duration // time since the client connected
	Silent         time.Duration
	Unsent         int
	Unacknowledged int
	Skipped        bool
}

// Position records which messages of a key a client has been sent and has confirmed.
type Position struct {
	Key       string // empty for a pattern, or if the connection has too many keys
	Sent      int64  // all messages above Subscription.From and up to this ID were sent
	Confirmed int64  // ID of the last message that the client application has confirmed, or 0
}

func (s *Subscription) name() uint64 { return nameOrOthers(s.Key) }

func nameOrOthers(key string) uint64 {
	if key == "" {
		return nameOtherKeys
	}
	return nameOf(key)
}

func (s *Subscription) flags() (m flags) {
	if s.Resumed {
		m = flagResumed
	}
	if s.HasFilter {
		m |= flagFiltered
	}
	return m
}

// Begin records the first subscription of a connection.
func (s *Store) Begin(c *Connection, sub *Subscription) { s.addBegin(c, sub, sub.name()) }

// BeginMultiKey writes the separate entry that a connection with several keys needs. Call it before
// the connection subscribes to its second key, and then call BeginAdditional for that key and all
// further ones. Call it again if the connection gets a user after it has subscribed.
func (s *Store) BeginMultiKey(c *Connection, token uint32) {
	s.addBegin(c, &Subscription{Token: token}, nameOfConnection(c.ID))
}

func (s *Store) addBegin(c *Connection, sub *Subscription, name uint64) {
	e := entry{
		name:       name,
		kind:       kindBegin,
		flags:      sub.flags(),
		connection: c.ID,
		protocol:   indexOf(protocols, c.Protocol),
		address:    c.Address,
		token:      sub.Token,
		startID:    sub.From,
	}
	e.user, e.device = UserOf(c.User), sub.Device
	if c.Proxied {
		e.flags |= flagProxied
	}
	s.add(&e)
}

// BeginAdditional records that a connection has subscribed to another key.
func (s *Store) BeginAdditional(connection uint64, sub *Subscription) {
	s.add(&entry{
		name:       sub.name(),
		kind:       kindAdditional,
		flags:      sub.flags(),
		connection: connection,
		startID:    sub.From,
		device:     sub.Device,
	})
}

// End records the end of one subscription, or of a connection that has only one.
func (s *Store) End(connection uint64, end *End, position Position) {
	e := end.toEntry(connection, nameOrOthers(position.Key))
	e.sent, e.confirmed = position.Sent, position.Confirmed
	s.add(&e)
}

// EndAll records the end of a connection after BeginMultiKey. The last argument holds the
// positions of up to MaxPositions subscriptions.
func (s *Store) EndAll(connection uint64, end *End, positions []Position) {
	e := end.toEntry(connection, nameOfConnection(connection))
	// Set the time first, because the message IDs below are encoded relative to it.
	e.at = s.cfg.Now().UnixMilli()
	for i := range positions {
		e.appendPosition(nameOrOthers(positions[i].Key), positions[i].Sent)
	}
	s.add(&e)
}

// MaxPositions is the maximum number of keys that are recorded individually for one connection.
const MaxPositions = 64

func (end *End) toEntry(connection, name uint64) entry {
	e := entry{
		name: name, kind: kindEnd, connection: connection, reason: indexOf(reasons, end.Reason), connectedSeconds: uint32(end.Duration / time.Second),
		unsent: uint32(end.Unsent), unacknowledged: int64(end.Unacknowledged),
	}
	if end.Skipped {
		e.flags |= flagSkipped
	}
	if end.Silent > 0 {
		e.flags, e.idleSeconds = e.flags|flagIdle, uint32(end.Silent/time.Second)
	}
	return e
}

// Refusal is an attempt to subscribe that failed.
type Refusal struct {
	Key      string // empty if the client had not named a key
	Address  netip.AddrPort
	Protocol string
	User     string // empty if the user is not known
	Token    string // empty if the client sent none
	Reason   string
	Err      error // optional cause, which Config.Detail uses to refine Reason
}

// userError is an error that knows the user whose token it refuses.
type userError interface {
	error
	RefusedUser() string
}

// user returns the value of Record.User for r. A client whose first token is refused has no user
// yet, but the error may name the user of an authentic token that has expired or was revoked.
func (r *Refusal) user() string {
	if named := userError(nil); r.User == "" && errors.As(r.Err, &named) {
		return UserOf(named.RefusedUser())
	}
	return UserOf(r.User)
}

// reasonOf returns the most exact reason that is known.
func (s *Store) reasonOf(r *Refusal) string {
	if r.Err != nil && s.cfg.Detail != nil {
		if detail := s.cfg.Detail(*r); detail != "" {
			return detail
		}
	}
	if r.Reason == "token_refused" && r.Token == "" {
		return TokenMissing
	}
	return r.Reason
}

// refusalKey identifies refused attempts that are counted in one entry.
type refusalKey struct {
	name    uint64
	address netip.Addr
	user    string
	reason  uint8
}

// maxRefusals is the maximum number of refusal entries per minute. The limit is needed because
// untrusted clients can send arbitrary keys. Further refusals are counted as dropped.
const maxRefusals = 512

// Refuse records a failed attempt to subscribe. Attempts with the same address, user, key and reason
// are combined into one entry, which appears a minute later.
func (s *Store) Refuse(r *Refusal) {
	name, now := refusalKey{nameOf(r.Key), r.Address.Addr(), r.user(), indexOf(reasons, s.reasonOf(r))}, s.cfg.Now().UnixMilli()
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.refusals[name]
	if e == nil {
		if len(s.refusals) == maxRefusals {
			s.Stats.Dropped.Add(1)
			return
		}
		if s.refusals == nil {
			s.refusals = make(map[refusalKey]*entry)
			s.notify()
		}
		e = &entry{
			name:     name.name,
			kind:     kindRefusal,
			at:       now,
			protocol: indexOf(protocols, r.Protocol),
			address:  r.Address,
			user:     name.user,
		}
		s.refusals[name] = e
	}
	e.count++
	e.spanMillis = uint32(max(now-e.at, 0))
	e.reason, e.token = name.reason, TokenOf(r.Token[max(len(r.Token)-maxHashedBytes, 0):])
}

// maxHashedBytes limits the part of a refused token that is hashed, because one request can be
// refused for hundreds of keys. The end of a JWT is its signature, so it identifies the token.
const maxHashedBytes = 4 << 10

// TokenOf returns the value of Record.Token for a token.
func TokenOf(token string) uint32 {
	if token == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(token))
	return binary.BigEndian.Uint32(sum[:])
}

// maxUserBytes is the length of the longest user ID that is recorded unchanged.
const maxUserBytes = 255

// UserOf returns the value of Record.User for a user ID. That is the ID itself, unless it is very
// long or not valid UTF-8. Such an ID is shortened, and ends with a hash that keeps users apart.
func UserOf(user string) string {
	if len(user) <= maxUserBytes && utf8.ValidString(user) {
		return user
	}
	sum := sha256.Sum256([]byte(user))
	return strings.ToValidUTF8(user[:min(len(user), 64)], "") + "…" + hex.EncodeToString(sum[:16])
}

func (s *Store) hasRefusals() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusals != nil
}

// flushRefusals queues the refusals counted so far for writing.
func (s *Store) flushRefusals() {
	s.mu.Lock()
	all := s.refusals
	s.refusals = nil
	s.mu.Unlock()
	for _, e := range all {
		s.add(e)
	}
}

// pendingRefusals returns the refusals that are still being counted for the key with the given
// hash.
func (s *Store) pendingRefusals(name uint64) (all []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r, e := range s.refusals {
		if r.name == name {
			all = append(all, *e)
		}
	}
	return all
}
