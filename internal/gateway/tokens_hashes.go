package gateway

import (
	"encoding/binary"

	"gopush/internal/gateway/slab"
	"gopush/internal/message"
)

// tokenHashes stores, by connection index, the token hash of each connection's first subscription.
// It omits the first bytes of the hash, which are already in subscription.tag. It is separate from
// conn because only nodes that require tokens need it.
type tokenHashes struct {
	chunks []*[slab.ChunkSize][hashRestSize]byte // nil for a chunk without used entries
	used   []uint16                              // number of used entries in each chunk
}

const (
	hashTagSize  = 8 // number of leading bytes of a hash that are stored in subscription.tag
	hashRestSize = 32 - hashTagSize
)

// set stores the token hash of c's first subscription. The subscription's tag must equal the
// first bytes of the hash.
func (t *tokenHashes) set(c *conn, hash [32]byte) {
	t.remove(c)
	chunk := int(c.index / slab.ChunkSize)
	for chunk >= len(t.chunks) {
		t.chunks, t.used = append(t.chunks, nil), append(t.used, 0)
	}
	if t.chunks[chunk] == nil {
		t.chunks[chunk] = new([slab.ChunkSize][hashRestSize]byte)
	}
	c.flags |= tokenExpires
	t.used[chunk]++
	t.chunks[chunk][c.index%slab.ChunkSize] = [hashRestSize]byte(hash[hashTagSize:])
}

// get returns the token hash that the method set stored for c.
func (t *tokenHashes) get(c *conn) [32]byte {
	return joinHash(c.first.tag, &t.chunks[c.index/slab.ChunkSize][c.index%slab.ChunkSize])
}

func joinHash(tag uint64, rest *[hashRestSize]byte) (hash [32]byte) {
	binary.BigEndian.PutUint64(hash[:], tag)
	copy(hash[hashTagSize:], rest[:])
	return hash
}

// remove removes the token hash of c, if there is one.
func (t *tokenHashes) remove(c *conn) {
	if c.flags&tokenExpires == 0 {
		return
	}
	c.flags &^= tokenExpires
	chunk := c.index / slab.ChunkSize
	if t.used[chunk]--; t.used[chunk] == 0 {
		t.chunks[chunk] = nil
	}
}

// keepHash stores the token hash of the subscription s of c. The tag of s must equal the first
// bytes of the hash.
func (tc *tokenChecker) keepHash(c *conn, s *subscription, hash [32]byte) {
	if s == &c.first {
		tc.hashes.set(c, hash)
		return
	}
	all := c.aux.subscriptions
	if all.hashRests == nil {
		all.hashRests = make([][hashRestSize]byte, len(all.list))
	}
	all.hashRests[indexOf(all.list, s)] = [hashRestSize]byte(hash[hashTagSize:])
}

// removeHash removes the token hash of the subscription s of c. It is called when s has no token
// that expires, so that the hash is not needed.
func (tc *tokenChecker) removeHash(c *conn, s *subscription) {
	if s == &c.first {
		tc.hashes.remove(c)
	} else if all := c.aux.subscriptions; all.hashRests != nil {
		all.hashRests[indexOf(all.list, s)] = [hashRestSize]byte{}
	}
}

// hashOf returns the token hash of the subscription s of c. The result ok is false if s has no
// token that expires.
func (tc *tokenChecker) hashOf(c *conn, s *subscription) (hash [32]byte, ok bool) {
	if s == &c.first {
		if c.flags&tokenExpires == 0 {
			return hash, false
		}
		return tc.hashes.get(c), true
	}
	if all := c.aux.subscriptions; all.hashRests != nil {
		rest := &all.hashRests[indexOf(all.list, s)]
		return joinHash(s.tag, rest), *rest != [hashRestSize]byte{}
	}
	return hash, false
}

// PassOf returns the hash of the token of the subscription s of c, as a pass that is due for its
// next check. If s has no token that expires or can be revoked, the pass has only the tag.
func (tc *tokenChecker) PassOf(c *conn, s *subscription) message.VerifiedToken {
	hash, ok := tc.hashOf(c, s)
	if !ok {
		return message.VerifiedToken{Hash: joinHash(s.tag, new([hashRestSize]byte))}
	}
	return message.VerifiedToken{Hash: hash, RecheckIn: tick}
}

// RemoveFirstHash removes the token hash of c's first subscription, if there is one.
func (tc *tokenChecker) RemoveFirstHash(c *conn) { tc.hashes.remove(c) }
