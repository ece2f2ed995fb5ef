package users

import (
	"cmp"
	"hash/maphash"
	"iter"
	"maps"
	"math"
	"slices"

	"gopush/internal/store"
)

// tableBuckets keeps a bucket of a table so short that an insertion is cheap, even with tens of
// millions of users.
const tableBuckets = 4096

// A table maps users to the terms of their latest revocations. It is not safe for concurrent use.
//
// A revocation silences wake-ups for up to a year, so a large app has millions of them. A map would
// need about 300 bytes for each. The table needs 32 bytes, without pointers for the garbage
// collector to follow, because it keeps only a 96-bit hash of the user. The seeds of the hash are
// random, so nobody can choose users whose hashes collide.
type table struct {
	seeds   [2]maphash.Seed
	buckets [tableBuckets][]row // each sorted by hash
	unusual map[string]terms    // the terms that do not fit into a row
	length  int
}

// neverSecond is terms.Until for a user who has read a message that never expires. A row stores it
// as math.MaxUint32.
const neverSecond = store.NeverMilli / 1000

// A row holds the terms of one user.
type row struct {
	made                   int64
	hash                   [3]uint32
	expires, until         uint32 // in seconds after the cutoff
	cutoff                 int16  // in seconds after made
	isErasure, hasReturned bool
}

// pack stores t in r, and reports whether t fits.
func (r *row) pack(t *terms) bool {
	r.made, r.cutoff = t.Made, int16(t.Cutoff-t.Made/1000)
	r.expires, r.until = uint32(t.Expires-t.Cutoff), uint32(t.Until-t.Cutoff)
	if t.Until == neverSecond {
		r.until = math.MaxUint32
	}
	r.isErasure, r.hasReturned = t.IsErasure, t.hasReturned
	got := r.unpack()
	hasSameTimes := got.Cutoff == t.Cutoff && got.Expires == t.Expires && got.Until == t.Until
	return hasSameTimes && len(t.Ahead) == 0 && t.EarlierErasure == 0
}

func (r *row) unpack() terms {
	cutoff := r.made/1000 + int64(r.cutoff)
	until := cutoff + int64(r.until)
	if r.until == math.MaxUint32 {
		until = neverSecond
	}
	return terms{
		Made: r.made, Cutoff: cutoff, Expires: cutoff + int64(r.expires), Until: until,
		IsErasure: r.isErasure, hasReturned: r.hasReturned,
	}
}

func newTable() *table {
	return &table{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, unusual: map[string]terms{}}
}

// locate returns the hash of user, and the bucket to which the user belongs.
func (tb *table) locate(user string) ([3]uint32, *[]row) {
	a, b := maphash.String(tb.seeds[0], user), maphash.String(tb.seeds[1], user)
	return [3]uint32{uint32(a), uint32(a >> 32), uint32(b >> 32)}, &tb.buckets[b%tableBuckets]
}

func compareHash(r row, hash [3]uint32) int {
	return cmp.Or(cmp.Compare(r.hash[0], hash[0]), cmp.Compare(r.hash[1], hash[1]), cmp.Compare(r.hash[2], hash[2]))
}

func (tb *table) get(user string) (terms, bool) {
	if t, ok := tb.unusual[user]; ok || tb.length == 0 {
		return t, ok
	}
	hash, bucket := tb.locate(user)
	if i, ok := slices.BinarySearchFunc(*bucket, hash, compareHash); ok {
		return (*bucket)[i].unpack(), true
	}
	return terms{}, false
}

func (tb *table) set(user string, t terms) {
	hash, bucket := tb.locate(user)
	i, hasRow := slices.BinarySearchFunc(*bucket, hash, compareHash)
	switch _, isUnusual := tb.unusual[user]; {
	case hasRow:
		*bucket = slices.Delete(*bucket, i, i+1)
	case isUnusual:
		delete(tb.unusual, user)
	default:
		tb.length++
	}
	r := row{hash: hash}
	if !r.pack(&t) {
		tb.unusual[user] = t
		return
	}
	if n := len(*bucket); n == cap(*bucket) { // Insert would double the capacity.
		*bucket = append(make([]row, 0, n+n/8+1), *bucket...)
	}
	*bucket = slices.Insert(*bucket, i, r)
}

// all returns the terms of all users.
func (tb *table) all() iter.Seq[terms] {
	return func(yield func(terms) bool) {
		for _, t := range tb.unusual {
			if !yield(t) {
				return
			}
		}
		for _, rows := range &tb.buckets {
			for i := range rows {
				if !yield(rows[i].unpack()) {
					return
				}
			}
		}
	}
}

// deleteFunc calls hasEnded once for each user, and removes those for which it returns true.
func (tb *table) deleteFunc(hasEnded func(terms) bool) {
	maps.DeleteFunc(tb.unusual, func(_ string, t terms) bool { return hasEnded(t) })
	tb.length = len(tb.unusual)
	for i, rows := range &tb.buckets {
		rows = slices.DeleteFunc(rows, func(r row) bool { return hasEnded(r.unpack()) })
		if len(rows) < cap(rows)/2 {
			rows = append([]row(nil), rows...)
		}
		tb.buckets[i] = rows
		tb.length += len(rows)
	}
}
