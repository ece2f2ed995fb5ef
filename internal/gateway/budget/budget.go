// Package budget accounts for the memory that connections use, and finds the largest connection
// without searching. The caller decides what the limit is and which connections to close.
//
// Each event loop has a Ledger, and each connection that uses memory has an Account in it. An idle
// connection is not tracked. Only the owner of a Ledger may use it, except for the methods whose
// names begin with Published. Those return what the last call of Publish has made visible, so that
// loops write no shared state while they deliver messages.
package budget

import (
	"iter"
	"math/bits"
	"slices"
	"sync/atomic"
)

// Kind divides the accounts into two sets that are ranked separately.
type Kind uint8

const (
	Proven   Kind = iota // the client has sent a credential or has subscribed
	Unproven             // the client has neither sent a credential nor subscribed
	numKinds
)

// numClasses is the number of size classes. There are four per power of two, so the connections in
// one class differ by at most a quarter, and count as equal.
const numClasses = 128

// ClassOf returns the size class of a connection that uses n bytes.
func ClassOf(n int) uint8 {
	if n < 4 {
		return uint8(min(n, 1))
	}
	top := bits.Len(uint(n)) - 1
	return uint8(min(top*4+n>>(top-2)&3, numClasses-1))
}

// Account is a connection's entry in a Ledger. The zero value is an account that uses no memory.
// An Account must not be moved while it is not zero, because the Ledger points to it.
type Account struct {
	id    uint32
	bytes uint32
	index uint32 // position in the list of its class
	class uint8  // size class, which selects a list of the ledger; 0 if no memory is used
	kind  Kind
}

// Bytes returns the memory that only this account uses.
func (a *Account) Bytes() int { return int(a.bytes) }

// Class returns the size class of the account, which is 0 if it uses no memory.
func (a *Account) Class() uint8 { return a.class }

// Shared is a buffer that several accounts refer to. Its size counts towards the total only once,
// for as long as any account holds the buffer.
type Shared struct {
	Size int // bytes; must not change while the buffer is held
	refs int
}

// Refs returns the number of calls of Ledger.Hold for s that have not been released.
func (s *Shared) Refs() int { return s.refs }

// Ledger is the memory accounting of one event loop. The zero value is empty.
type Ledger struct {
	total    int64
	unproven int64
	classes  [numKinds][numClasses][]*Account
	filled   [numKinds][numClasses / 64]uint64 // bit set of the classes that have accounts

	publishedTotal    atomic.Int64
	publishedUnproven atomic.Int64
	publishedTop      [numKinds]atomic.Int32
}

// Set records the memory use of the account a. Largest and Descending identify the account by the
// given id. The argument "own" is the number of bytes that only this account uses, and is added to
// the total. The argument "shared" is the number of bytes that it uses in Shared buffers, and
// affects only its size class. If both are 0, the account is reset to the zero value.
func (l *Ledger) Set(a *Account, id uint32, kind Kind, own, shared int) {
	l.total += int64(own) - int64(a.bytes)
	if a.kind == Unproven {
		l.unproven -= int64(a.bytes)
	}
	if kind == Unproven {
		l.unproven += int64(own)
	}
	if class := ClassOf(own + shared); class != a.class || kind != a.kind {
		l.unlist(a)
		if class > 0 {
			list := &l.classes[kind][class]
			*a = Account{id: id, index: uint32(len(*list)), class: class, kind: kind}
			*list = append(*list, a)
			l.filled[kind][class/64] |= 1 << (class % 64)
		}
	}
	a.bytes = uint32(own)
}

// Remove takes the account a out of the ledger and resets it to the zero value.
func (l *Ledger) Remove(a *Account) { l.Set(a, 0, Proven, 0, 0) }

// unlist removes the account a from the list of its size class and resets it to the zero value.
func (l *Ledger) unlist(a *Account) {
	if a.class == 0 {
		return
	}
	list := &l.classes[a.kind][a.class]
	last := len(*list) - 1
	moved := (*list)[last]
	(*list)[a.index], moved.index = moved, a.index
	(*list)[last] = nil
	*list = (*list)[:last]
	if last == 0 {
		*list = nil
		l.filled[a.kind][a.class/64] &^= 1 << (a.class % 64)
	}
	*a = Account{}
}

// Hold adds a reference to s. The first reference adds the size of s to the total.
func (l *Ledger) Hold(s *Shared) {
	s.refs++
	if s.refs == 1 {
		l.total += int64(s.Size)
	}
}

// Release undoes one call of Hold.
func (l *Ledger) Release(s *Shared) {
	s.refs--
	if s.refs == 0 {
		l.total -= int64(s.Size)
	}
}

// Total returns the bytes that all accounts and their shared buffers use.
func (l *Ledger) Total() int64 { return l.total }

// Unproven returns the bytes that the accounts of the kind Unproven use, without shared buffers.
func (l *Ledger) Unproven() int64 { return l.unproven }

// Len returns the number of accounts that use memory.
func (l *Ledger) Len() (n int) {
	for kind := range l.classes {
		for _, list := range &l.classes[kind] {
			n += len(list)
		}
	}
	return n
}

// Top returns the highest size class that has accounts of the given kind, or 0 if there is none.
func (l *Ledger) Top(kind Kind) int32 {
	for i, word := range slices.Backward(l.filled[kind][:]) {
		if word != 0 {
			return int32(i*64 + bits.Len64(word) - 1)
		}
	}
	return 0
}

// Largest returns the ID of an account in the highest size class of the given kind. The ledger must
// have an account of that kind.
func (l *Ledger) Largest(kind Kind) (id uint32) {
	list := l.classes[kind][l.Top(kind)]
	return list[len(list)-1].id
}

// Descending iterates over the IDs of the accounts of one kind, from the highest size class to the
// lowest. The ledger must not be changed during the iteration.
func (l *Ledger) Descending(kind Kind) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for class := l.Top(kind); class > 0; class-- {
			for _, a := range l.classes[kind][class] {
				if !yield(a.id) {
					return
				}
			}
		}
	}
}

// IDs returns the IDs of all accounts that use memory. The caller owns the slice.
func (l *Ledger) IDs() []uint32 {
	return slices.AppendSeq(slices.Collect(l.Descending(Proven)), l.Descending(Unproven))
}

// Publish makes the current state visible to other goroutines, and reports whether the total has
// changed since the last call.
func (l *Ledger) Publish() (changed bool) {
	changed = l.publishedTotal.Load() != l.total
	if changed {
		l.publishedTotal.Store(l.total)
	}
	if l.publishedUnproven.Load() != l.unproven {
		l.publishedUnproven.Store(l.unproven)
	}
	for kind := range numKinds {
		if top := l.Top(kind); top != l.publishedTop[kind].Load() {
			l.publishedTop[kind].Store(top)
		}
	}
	return changed
}

// Growth returns by how many bytes the total has grown since the last call of Publish. The result
// is negative if the total has shrunk.
func (l *Ledger) Growth() int64 { return l.total - l.publishedTotal.Load() }

// PublishedTotal returns the value that Total had at the last call of Publish.
func (l *Ledger) PublishedTotal() int64 { return l.publishedTotal.Load() }

// PublishedUnproven returns the value that Unproven had at the last call of Publish.
func (l *Ledger) PublishedUnproven() int64 { return l.publishedUnproven.Load() }

// PublishedTop returns the value that Top had at the last call of Publish.
func (l *Ledger) PublishedTop(kind Kind) int32 { return l.publishedTop[kind].Load() }
