package grant

import (
	"cmp"
	"errors"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// ErrRemoved is the error for a request during which the backend has removed the client from the
// key. The permission for the request may be older than the removal, so the client must ask again.
var ErrRemoved = errors.New("the access of the client has changed while its request was in progress")

// Removals records when the backend has removed users or tokens from keys on this node. A node
// finds and ends existing subscriptions by itself. Removals is for the permissions that it cannot
// find: those of requests in progress, and those that a connection remembers for later requests.
//
// Its size is fixed, so it can report a removal that concerned another user or key. After such a
// false positive, the client repeats its request, or the backend is asked again. The zero value is
// ready to use, and a nil *Removals has no removals. It is safe for concurrent use.
type Removals struct {
	mu    sync.Mutex    // held by Add; readers need no lock
	count atomic.Uint64 // the number of removals so far, which is the present Stamp
	// latest is a hash table of stamps. Each Removal hashes to three slots, which it may share with
	// others. A slot has the value of count after the latest removal that hashes to it.
	latest [1 << 14]atomic.Uint64
}

// Removal says who has been removed from which keys. Only these combinations have an effect:
//
//	Field      With Key                        Without Key
//	User       the user, from the key          the user, from all keys
//	none       the key's anonymous clients     all anonymous clients
//	AllUsers   all clients of the key          -
//	Token      one token of the key            -
//	AllTokens  all tokens of the key           all tokens of all keys
type Removal struct {
	Key       string
	User      string
	Token     uint64 // identifies a revoked token; see message.TagOf
	AllUsers  bool
	AllTokens bool
}

// A Stamp is a moment in the sequence of a node's removals. The zero value precedes all of them.
type Stamp uint64

var removalSeed = maphash.MakeSeed()

// slots returns the places that record a removal. As in a Bloom filter, a false positive needs
// collisions in all of them.
func (r *Removals) slots(removal Removal) [3]*atomic.Uint64 {
	hash, size := maphash.Comparable(removalSeed, removal), uint64(len(r.latest))
	return [...]*atomic.Uint64{&r.latest[hash%size], &r.latest[(hash>>16)%size], &r.latest[(hash>>32)%size]}
}

// Add records a removal.
func (r *Removals) Add(removal Removal) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	count := r.count.Load() + 1
	for _, slot := range r.slots(removal) {
		slot.Store(count)
	}
	r.count.Store(count) // This comes last, so that Affect reports every removal that a stamp counts.
}

// Stamp implements Issuer.
func (r *Removals) Stamp() Stamp {
	if r == nil {
		return 0
	}
	return Stamp(r.count.Load())
}

// Affect reports whether a removal after request.Since may concern the client of request.
func (r *Removals) Affect(request *Request) bool {
	if r == nil || r.Stamp() == request.Since {
		return false // Nothing has been removed since then.
	}

	key, since := request.Key, request.Since
	user := cmp.Or(request.Credential.User(), request.User)
	isUserRemoved := r.hasAfter(since, Removal{Key: key, User: user}) ||
		r.hasAfter(since, Removal{User: user}) ||
		r.hasAfter(since, Removal{Key: key, AllUsers: true})
	if isUserRemoved {
		return true
	}

	// A revocation concerns only the clients that have a token for the key.
	if request.Credential.Proof() != message.TokenProof {
		return false
	}
	return r.hasAfter(since, Removal{Key: key, Token: request.Credential.Tag()}) ||
		r.hasAfter(since, Removal{Key: key, AllTokens: true}) ||
		r.hasAfter(since, Removal{AllTokens: true})
}

// hasAfter reports whether the given removal may have been added after the stamp was taken.
func (r *Removals) hasAfter(stamp Stamp, removal Removal) bool {
	// Adding the removal would have raised all of its slots above the stamp.
	slots := r.slots(removal)
	oldest := min(slots[0].Load(), slots[1].Load(), slots[2].Load())
	return Stamp(oldest) > stamp
}

// Grant implements an Issuer without access rules, which refuses only the clients that have been
// removed.
func (r *Removals) Grant(request Request) (Grant, error) {
	if r.Affect(&request) {
		return Grant{}, ErrRemoved
	}
	return Grant{request, r}, nil
}
