package gateway

import (
	"encoding/binary"

	"gopush/internal/gateway/slab"
	"gopush/internal/message"
)

// packedCredential is the form in which a subscription stores its message.Credential. Every
// subscription has room for the tag. The rest takes memory only if the credential is checked again,
// or allows publishing. Only this file knows the layout:
//
//	                    tag                  rest
//	a registered token  │ hash ......................................... │
//	any other kind      │ label  │ signer │  expires  │ 16 zero bytes    │
//
// The label of a JWT for the key is the start of its hash, and the other kinds have reserved labels.
// No token can be found whose hash ends in 16 zero bytes, so the two rows cannot be confused. The
// tag of a registered token equals its message.Credential.Tag, by which a revocation finds it.
// The highest bit of the expiry is publishBit.
//
// The user is not included, because the connection keeps it.
type packedCredential struct {
	tag  uint64
	rest credentialRest
}

type credentialRest [24]byte

// publishBit stands for message.Credential.AllowsPublish. An expiry is never negative, so it does
// not use this bit.
const publishBit = 1 << 63

// These labels stand for the credentials that have no hash.
const (
	noCredentialLabel = iota
	connectionLabel
	listedLabel // a connection token that lists the subscription's key
	answerLabel
	bareAnswerLabel
	firstHashLabel
)

// packCredential packs the credential of a subscription to key.
func packCredential(c message.Credential, key string) (p packedCredential) {
	var label uint32
	switch c.Kind {
	case message.NoCredential:
		return p
	case message.RegisteredToken:
		return packedCredential{c.Tag(), credentialRest(c.Hash[8:])}
	case message.KeyJWT:
		label = max(binary.BigEndian.Uint32(c.Hash[:]), firstHashLabel)
	case message.HookAnswer:
		label = answerLabel
	case message.BareHookAnswer:
		label = bareAnswerLabel
	case message.ConnectionToken:
		label = connectionLabel
		if c.Lists(key) {
			label = listedLabel
		}
	}

	p.tag = uint64(label)<<32 | uint64(c.Signer)

	var expires uint64
	if c.RecheckIn > 0 {
		expires = uint64(c.Expires)
	}
	if c.AllowsPublish {
		expires |= publishBit
	}
	binary.BigEndian.PutUint64(p.rest[:], expires)
	return p
}

// unpack returns the credential of a subscription to key. If the credential must be checked again
// at all, the result is due for that check. Of a JWT's hash, it has only the start.
func (p packedCredential) unpack(key string) (c message.Credential) {
	if isHash := [16]byte(p.rest[8:]) != [16]byte{}; isHash {
		c.Kind = message.RegisteredToken
		c.RecheckIn = tick
		binary.BigEndian.PutUint64(c.Hash[:], p.tag)
		copy(c.Hash[8:], p.rest[:])
		return c
	}

	expires := binary.BigEndian.Uint64(p.rest[:])
	c.AllowsPublish = expires&publishBit != 0
	c.Expires = int64(expires &^ publishBit)
	if c.Expires != 0 {
		c.RecheckIn = tick
	}

	c.Signer = message.Signer(p.tag)
	switch label := uint32(p.tag >> 32); label {
	case noCredentialLabel:
	case connectionLabel:
		c.Kind = message.ConnectionToken
	case listedLabel:
		c.Kind = message.ConnectionToken
		c.Bearer = &message.Bearer{Keys: []string{key}}
	case answerLabel:
		c.Kind = message.HookAnswer
	case bareAnswerLabel:
		c.Kind = message.BareHookAnswer
	default:
		c.Kind = message.KeyJWT
		binary.BigEndian.PutUint32(c.Hash[:], label)
	}
	return c
}

// recordedToken returns the value of records.Record.Token for s. It is 0 if s has no token of its
// own, for example because a hook has admitted the client.
func recordedToken(s *subscription) uint32 {
	if label := uint32(s.tag >> 32); label >= firstHashLabel {
		return label
	}
	return 0
}

// credentialRests stores packedCredential.rest for the subscriptions of a loop. It holds those of
// first subscriptions itself, by connection index. They are separate from conn because only nodes
// that use tokens need them.
type credentialRests struct {
	chunks []*[slab.ChunkSize]credentialRest // nil for a chunk without used entries
	used   []uint16                          // number of used entries in each chunk
}

// get returns the rest for the subscription s of c, or the zero value.
func (r *credentialRests) get(c *conn, s *subscription) (rest credentialRest) {
	if s == &c.first {
		if c.flags&tokenExpires != 0 {
			rest = r.chunks[c.index/slab.ChunkSize][c.index%slab.ChunkSize]
		}
		return rest
	}

	if all := c.aux.subscriptions; all.rests != nil {
		rest = all.rests[indexOf(all.list, s)]
	}
	return rest
}

// set stores the rest for the subscription s of c. The zero value takes no memory.
func (r *credentialRests) set(c *conn, s *subscription, rest credentialRest) {
	isNeeded := rest != credentialRest{}
	if s == &c.first {
		r.removeFirst(c)
		if isNeeded {
			r.addFirst(c, rest)
		}
		return
	}

	all := c.aux.subscriptions
	if all.rests == nil && isNeeded {
		all.rests = make([]credentialRest, len(all.list))
	}
	if all.rests != nil {
		all.rests[indexOf(all.list, s)] = rest
	}
}

func (r *credentialRests) addFirst(c *conn, rest credentialRest) {
	chunk := int(c.index / slab.ChunkSize)
	for chunk >= len(r.chunks) {
		r.chunks, r.used = append(r.chunks, nil), append(r.used, 0)
	}
	if r.chunks[chunk] == nil {
		r.chunks[chunk] = new([slab.ChunkSize]credentialRest)
	}

	c.flags |= tokenExpires
	r.used[chunk]++
	r.chunks[chunk][c.index%slab.ChunkSize] = rest
}

func (r *credentialRests) removeFirst(c *conn) {
	if c.flags&tokenExpires == 0 {
		return
	}

	c.flags &^= tokenExpires
	chunk := c.index / slab.ChunkSize
	r.used[chunk]--
	if r.used[chunk] == 0 {
		r.chunks[chunk] = nil
	}
}
