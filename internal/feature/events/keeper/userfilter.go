package keeper

import (
	"hash/crc32"
	"slices"
)

// A userFilter is a Bloom filter of the users whom the events of a chunk name. It lets an erasure
// read only the chunks that probably name its user.
type userFilter [filterBits / 64]uint64

const filterBits = 1 << 12

// userBits holds the numbers of the bits that stand for one user.
type userBits [2]uint32

func bitsOf(user string) userBits {
	hash := crc32.ChecksumIEEE([]byte(user))
	return userBits{hash % filterBits, hash / filterBits % filterBits}
}

// add adds the users for whom erasures.removeFrom would change e.
func (f *userFilter) add(e event) {
	for _, user := range append(e.users(), e.text("user"), e.text("previous_user"), e.text("sender")) {
		for _, bit := range bitsOf(user) {
			f[bit/64] |= 1 << (bit % 64)
		}
	}
}

func (f *userFilter) mayHave(user userBits) bool {
	for _, bit := range user {
		if f[bit/64]&(1<<(bit%64)) == 0 {
			return false
		}
	}
	return true
}

// An idRange selects the events with after < ID <= last.
type idRange struct{ after, last int64 }

// rangesWith returns the ranges of events that may name erased users. The last range has the events
// that the index does not know yet, up to the given ID.
func (x *index) rangesWith(erased erasures, last int64) (ranges []idRange) {
	var users []userBits
	for user := range erased {
		users = append(users, bitsOf(user))
	}
	var after int64
	for i := range x.chunks {
		c := &x.chunks[i]
		switch {
		case !slices.ContainsFunc(users, c.users.mayHave):
		case len(ranges) > 0 && ranges[len(ranges)-1].last == after:
			ranges[len(ranges)-1].last = c.last
		default:
			ranges = append(ranges, idRange{after, c.last})
		}
		after = c.last
	}
	return append(ranges, idRange{after, last})
}
