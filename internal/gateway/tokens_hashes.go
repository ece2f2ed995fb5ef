package gateway

import (
	"encoding/binary"

	"gopush/internal/gateway/slab"
)

// tokenHashes stores, by connection index, the token hash of each connection's first subscription.
// It omits the first bytes of the hash, which are already in subscription.tag. It is separate from
// conn because only nodes that require tokens need it.
type tokenHashes struct {
	chunks []*[slab.ChunkSize][hashRest]byte // nil for a chunk without used entries
	used   []uint16                          // number of used entries in each chunk
}

const (
	hashTag  = 8 // leading bytes of a hash that form the tag
	hashRest = 32 - hashTag
)

// remember stores the token hash of c's first subscription. The subscription's tag must equal the
// first bytes of the hash.
func (t *tokenHashes) remember(c *conn, hash [32]byte) {
	t.forget(c)
	chunk := int(c.index / slab.ChunkSize)
	for chunk >= len(t.chunks) {
		t.chunks, t.used = append(t.chunks, nil), append(t.used, 0)
	}
	if t.chunks[chunk] == nil {
		t.chunks[chunk] = new([slab.ChunkSize][hashRest]byte)
	}
	c.flags |= expires
	t.used[chunk]++
	t.chunks[chunk][c.index%slab.ChunkSize] = [hashRest]byte(hash[hashTag:])
}

// of returns the token hash that remember stored for c.
func (t *tokenHashes) of(c *conn) [32]byte {
	return hashWith(c.first.tag, &t.chunks[c.index/slab.ChunkSize][c.index%slab.ChunkSize])
}

func hashWith(tag uint64, rest *[hashRest]byte) (hash [32]byte) {
	binary.BigEndian.PutUint64(hash[:], tag)
	copy(hash[hashTag:], rest[:])
	return hash
}

// forget removes the token hash of c, if there is one.
func (t *tokenHashes) forget(c *conn) {
	if c.flags&expires == 0 {
		return
	}
	c.flags &^= expires
	chunk := c.index / slab.ChunkSize
	if t.used[chunk]--; t.used[chunk] == 0 {
		t.chunks[chunk] = nil
	}
}

// keepHash stores the token hash of the subscription s of c. The tag of s must equal the first
// bytes of the hash.
func (tc *tokenChecker) keepHash(c *conn, s *subscription, hash [32]byte) {
	if s == &c.first {
		tc.hashes.remember(c, hash)
		return
	}
	all := c.aux.subscriptions
	if all.rests == nil {
		all.rests = make([][hashRest]byte, len(all.list))
	}
	all.rests[indexOf(all.list, s)] = [hashRest]byte(hash[hashTag:])
}

// removeHash removes the token hash of the subscription s of c, which no longer expires.
func (tc *tokenChecker) removeHash(c *conn, s *subscription) {
	if s == &c.first {
		tc.hashes.forget(c)
	} else if all := c.aux.subscriptions; all.rests != nil {
		all.rests[indexOf(all.list, s)] = [hashRest]byte{}
	}
}

// hashOf returns the token hash of the subscription s of c. The result ok is false if s has no
// token that expires.
func (tc *tokenChecker) hashOf(c *conn, s *subscription) (hash [32]byte, ok bool) {
	if s == &c.first {
		if c.flags&expires == 0 {
			return hash, false
		}
		return tc.hashes.of(c), true
	}
	if all := c.aux.subscriptions; all.rests != nil {
		rest := &all.rests[indexOf(all.list, s)]
		return hashWith(s.tag, rest), *rest != [hashRest]byte{}
	}
	return hash, false
}

// RemoveFirstHash removes the token hash of c's first subscription, if there is one.
func (tc *tokenChecker) RemoveFirstHash(c *conn) { tc.hashes.forget(c) }
