package records

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"time"
)

// Connection holds the details of a connection that all its subscriptions share.
type Connection struct {
	ID      uint64 // see Record.Connection; at most 40 bits
	Address netip.AddrPort
	Proxied bool
	Speaks  string
}

// Subscription describes the start of a subscription.
type Subscription struct {
	Key     string // empty for a pattern, or if the connection has too many keys
	Token   uint32 // see Record
	Resumed bool   // the client gets the stored messages after From
	From    int64  // start ID: only messages above it are sent
}

// End describes how a subscription or a connection ended.
type End struct {
	Reason         string        // see Record for this field and those after Lasted
	Lasted         time.Duration // time since the client connected
	Silent         time.Duration
	Unsent         int
	Unacknowledged int
	Skipped        bool
}

// Position is how far a client got with a key.
type Position struct {
	Key       string // may be empty, as in Subscription
	Sent      int64  // all messages above Subscription.From and up to this ID were sent
	Confirmed int64  // see Record
}

func (s *Subscription) name() uint64 { return nameOrOthers(s.Key) }

func nameOrOthers(key string) uint64 {
	if key == "" {
		return ofOthers
	}
	return nameOf(key)
}

func (s *Subscription) marks() (m marks) {
	if s.Resumed {
		m = resumed
	}
	return m
}

// Begin records the first subscription of a connection.
func (s *Store) Begin(c *Connection, to *Subscription) { s.begin(c, to, to.name()) }

// Share writes the separate entry that a connection with several keys needs. Call it before the
// connection subscribes to its second key, and then call BeginFurther for that key and all further
// ones.
func (s *Store) Share(c *Connection, token uint32) {
	s.begin(c, &Subscription{Token: token}, nameOfConnection(c.ID))
}

func (s *Store) begin(c *Connection, to *Subscription, name uint64) {
	e := entry{name: name, kind: begun, marks: to.marks(), connection: c.ID, speaks: place(speeches, c.Speaks), address: c.Address, token: to.Token, from: to.From}
	if c.Proxied {
		e.marks |= proxied
	}
	s.add(&e)
}

// BeginFurther records that a connection has subscribed to another key.
func (s *Store) BeginFurther(connection uint64, to *Subscription) {
	s.add(&entry{name: to.name(), kind: further, marks: to.marks(), connection: connection, from: to.From})
}

// End records the end of one subscription, or of a connection that has only one.
func (s *Store) End(connection uint64, how *End, at Position) {
	e := how.entry(connection, nameOrOthers(at.Key))
	e.sent, e.confirmed = at.Sent, at.Confirmed
	s.add(&e)
}

// EndAll records the end of a connection for which Share was called. The slice at holds the
// positions of up to MaxPositions subscriptions.
func (s *Store) EndAll(connection uint64, how *End, at []Position) {
	e := how.entry(connection, nameOfConnection(connection))
	e.at = s.cfg.Now().UnixMilli() // set first, because positions are encoded relative to it
	for i := range at {
		e.appendPosition(nameOrOthers(at[i].Key), at[i].Sent)
	}
	s.add(&e)
}

// MaxPositions is the maximum number of keys that are recorded individually for one connection.
const MaxPositions = 64

func (h *End) entry(connection, name uint64) entry {
	e := entry{
		name: name, kind: ended, connection: connection, reason: place(reasons, h.Reason), lasted: uint32(h.Lasted / time.Second),
		unsent: uint32(h.Unsent), unacknowledged: int64(h.Unacknowledged),
	}
	if h.Skipped {
		e.marks |= skipped
	}
	if h.Silent > 0 {
		e.marks, e.silence = e.marks|silent, uint32(h.Silent/time.Second)
	}
	return e
}

// Refusal is an attempt to subscribe that failed.
type Refusal struct {
	Key     string // empty if the client had not named a key
	Address netip.AddrPort
	Speaks  string
	Token   string // empty if the client sent none
	Reason  string
	Err     error // optional cause, passed to Config.Detail to refine Reason
}

// reasonOf returns the most exact reason that is known.
func (s *Store) reasonOf(r *Refusal) string {
	if r.Err != nil && s.cfg.Detail != nil {
		if detail := s.cfg.Detail(r.Err); detail != "" {
			return detail
		}
	}
	if r.Reason == "token_refused" && r.Token == "" {
		return TokenMissing
	}
	return r.Reason
}

// refusal identifies refused attempts that are counted in one entry.
type refusal struct {
	name    uint64
	address netip.Addr
	reason  uint8
}

// maxRefusals is the maximum number of refusal entries per minute. The limit is needed because
// untrusted clients can send arbitrary keys. Further refusals are counted as dropped.
const maxRefusals = 512

// Refuse records a failed attempt to subscribe. Attempts with the same address, key and reason are
// combined into one entry, which appears a minute later.
func (s *Store) Refuse(r *Refusal) {
	name, now := refusal{nameOf(r.Key), r.Address.Addr(), place(reasons, s.reasonOf(r))}, s.cfg.Now().UnixMilli()
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.refusals[name]
	if e == nil {
		if len(s.refusals) == maxRefusals {
			s.Stats.Dropped.Add(1)
			return
		}
		if s.refusals == nil {
			s.refusals = make(map[refusal]*entry)
			s.notify()
		}
		e = &entry{name: name.name, kind: refused, at: now, speaks: place(speeches, r.Speaks), address: r.Address}
		s.refusals[name] = e
	}
	e.count++
	e.spread = uint32(max(now-e.at, 0))
	e.reason, e.token = name.reason, TokenOf(r.Token)
}

// TokenOf returns the value of Record.Token for a token.
func TokenOf(token string) uint32 {
	if token == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(token))
	return binary.BigEndian.Uint32(sum[:])
}

func (s *Store) hasRefusals() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.refusals != nil
}

// endRefusals queues the refusals counted so far for writing.
func (s *Store) endRefusals() {
	s.mu.Lock()
	all := s.refusals
	s.refusals = nil
	s.mu.Unlock()
	for _, e := range all {
		s.add(e)
	}
}

// refusalsOf returns the refusals for a name that are still being counted.
func (s *Store) refusalsOf(name uint64) (all []entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for r, e := range s.refusals {
		if r.name == name {
			all = append(all, *e)
		}
	}
	return all
}
