package users

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"gopush/internal/store"
)

// revocation revokes the tokens of one user. Nodes send it to each other as JSON.
type revocation struct {
	User string `json:"user"`
	terms
}

// terms says which tokens a revocation covers, and how long it lasts. Data of 0.3.0 has only the
// first two fields.
type terms struct {
	Cutoff  int64 `json:"cutoff"`  // tokens issued before this Unix second are revoked
	Expires int64 `json:"expires"` // the Unix second at which these tokens become valid again

	// Ahead lists later Unix seconds whose tokens are revoked too, because a node had accepted such a
	// token before the revocation. The clock of its issuer is ahead.
	Ahead []int64 `json:"ahead,omitempty"`
	// Until is the Unix second until which the user is not woken, unless the user returns.
	Until int64 `json:"until,omitempty"`
	// Made is when the revocation was made, in Unix milliseconds. It is higher than that of the
	// user's previous revocation.
	Made      int64 `json:"made,omitempty"`
	IsErasure bool  `json:"erasure,omitempty"`
	// EarlierErasure is the value of Made of the user's latest erasure before this revocation, or
	// 0.
	EarlierErasure int64 `json:"earlier_erasure,omitempty"`

	// hasReturned means that this node knows of a valid credential that the user has sent since.
	hasReturned bool
}

// includes reports whether the revocation is about the tokens issued at the given Unix second.
func (t *terms) includes(issuedAt int64) bool {
	return issuedAt < t.Cutoff || slices.Contains(t.Ahead, issuedAt)
}

// end returns the Unix second at which the revocation has no effect any more.
func (t *terms) end() int64 { return max(t.Expires, t.Until) }

// version orders the revocations of a user, including those that lack Made.
func (t *terms) version() int64 { return cmp.Or(t.Made, max(t.Cutoff-1, 0)*1000) }

func (t *terms) isAfter(other *terms) bool {
	return cmp.Or(cmp.Compare(t.Cutoff, other.Cutoff), cmp.Compare(t.Made, other.Made), cmp.Compare(t.Expires, other.Expires)) > 0
}

// inherit extends t by what the user's previous revocation covers.
func (t *terms) inherit(previous *terms) {
	ahead := slices.DeleteFunc(slices.Concat(t.Ahead, previous.Ahead), func(second int64) bool { return second < t.Cutoff })
	t.Ahead = slices.Compact(slices.Sorted(slices.Values(ahead)))
	if !t.IsErasure {
		t.Until = max(t.Until, previous.Until)
		t.EarlierErasure = max(t.EarlierErasure, previous.lastErasure())
	}
}

// lastErasure returns when the user was last erased, in Unix milliseconds, or 0.
func (t *terms) lastErasure() int64 {
	if t.IsErasure {
		return t.version()
	}
	return t.EarlierErasure
}

// item returns r as an item of revokedSet.
func (r revocation) item() store.Item {
	value, _ := json.Marshal(r.terms) // Numbers can always be encoded.
	return store.Item{Set: revokedSet, Name: secondName(r.Cutoff) + r.User, Version: r.Made, Value: value, Expires: time.Unix(r.end(), 0)}
}

// revocationOf is the inverse of revocation.item. It returns false for a malformed item.
func revocationOf(item *store.Item) (revocation, bool) {
	if len(item.Name) <= secondBytes {
		return revocation{}, false
	}
	r := revocation{User: item.Name[secondBytes:]}
	if json.Unmarshal(item.Value, &r.terms) != nil { // The items of 0.3.0 have no value.
		r.terms = terms{Expires: item.ExpiresMilli() / 1000}
	}
	r.Cutoff = parseSecondName(item.Name)
	return r, true
}

const secondBytes = 8

// secondName formats a Unix second so that the results sort by time.
func secondName(second int64) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(max(second, 0))))
}

// parseSecondName returns the second with which name begins. The name must be long enough.
func parseSecondName(name string) int64 {
	return int64(binary.BigEndian.Uint64([]byte(name[:secondBytes])))
}
