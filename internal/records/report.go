package records

import (
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"time"
)

// Connection is what belongs to a connection, whatever it subscribes to.
type Connection struct {
	ID      uint64 // Record.Connection: 40 bits
	Address netip.AddrPort
	Proxied bool
	Speaks  string
}

// Subscription is one of a connection.
type Subscription struct {
	Key     string // "": a pattern, or a key of a connection that has too many
	Token   uint32 // see Record
	Resumed bool   // the client gets what is stored after From
	From    int64  // nothing up to this ID is sent for the subscription
}

// End is how subscriptions end.
type End struct {
	Reason         string        // see Record, as all below
	Lasted         time.Duration // since the client connected
	Silent         time.Duration
	Unsent         int
	Unacknowledged int
	Skipped        bool
}

// Position is how far a client got with a key.
type Position struct {
	Key       string // "": as in Subscription
	Sent      int64  // it was sent all up to this ID, above Subscription.From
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

// Begin records that a connection has subscribed to its only key.
func (s *Store) Begin(c *Connection, to *Subscription) { s.begin(c, to, to.name()) }

// Share records a connection before it subscribes to a second key. The caller calls BeginFurther for that key and all further ones.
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

// End records that a subscription has ended, or with its only subscription a connection.
func (s *Store) End(connection uint64, how *End, at Position) {
	e := how.entry(connection, nameOrOthers(at.Key))
	e.sent, e.confirmed = at.Sent, at.Confirmed
	s.add(&e)
}

// EndAll records that a connection has ended, for which Share was called. It has these subscriptions: MaxPositions at most.
func (s *Store) EndAll(connection uint64, how *End, at []Position) {
	e := how.entry(connection, nameOfConnection(connection))
	e.at = s.cfg.Now().UnixMilli() // positions are written as their distance to it
	for i := range at {
		e.appendPosition(nameOrOthers(at[i].Key), at[i].Sent)
	}
	s.add(&e)
}

// MaxPositions is how many keys of a connection are remembered each.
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
	Key     string // "": the client had not named any
	Address netip.AddrPort
	Speaks  string
	Token   string // "": none
	Reason  string
	Err     error // says more of Reason, see Config.Detail; nil: there is no more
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

// refusal is what attempts have in common that are counted together.
type refusal struct {
	name    uint64
	address netip.Addr
	reason  uint8
}

// maxRefusals is how many entries about refusals are written in a minute, at most. Further ones are counted as dropped: untrusted clients may send any key.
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

// TokenOf returns Record.Token of a token.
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

// endRefusals has those counted so far written.
func (s *Store) endRefusals() {
	s.mu.Lock()
	all := s.refusals
	s.refusals = nil
	s.mu.Unlock()
	for _, e := range all {
		s.add(e)
	}
}

// refusalsOf returns what is counted now for a key.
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
