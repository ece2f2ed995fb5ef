package quota

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// ledger estimates how many bytes each owner has in the store, in the way of a heap profiler. It
// keeps only a random sample of the objects, about one for each quantum of bytes. With a quantum of
// 100 kB, for example:
//
//	Size of an object   Chance to become a sample   Weight of that sample
//	1 kB                1 %                         100 kB
//	50 kB               50 %                        100 kB
//	300 kB              100 %                       300 kB
//
// On average, an object thus counts with its own size, for as long as it exists. The ledger has a
// few thousand samples, however many users and objects there are, so every node can hold them all.
// It is safe for concurrent use.
type ledger struct {
	quantum atomic.Int64 // the bytes for which one sample of a small object stands
	// salt keeps clients from choosing names that are never sampled. All nodes use the same salt,
	// so that they sample the same objects, and an object that is charged again counts only once.
	salt atomic.Pointer[string]

	mu      sync.Mutex // guards the following fields
	samples map[sampleID]*sample
	// The accounts and the total are sums of the samples. update computes them anew.
	accounts map[Owner]*account
	total    int64
}

const (
	// samplesPerStore is the number of samples in a store that clients have filled completely. A
	// user with a quarter of such a store has 512 samples, so the estimate is off by about 4 %.
	samplesPerStore = 2048
	// minQuantum is the smallest ledger.quantum. It keeps the samples from taking much of a tiny store
	// themselves.
	minQuantum = 2 << 10
	// newsDelay is the time after which all nodes know of a sample.
	newsDelay = 3 * syncInterval
)

// sampleID identifies an object. Its first 8 bytes also decide whether the object is sampled.
type sampleID [16]byte

// fraction returns the first 8 bytes of id as a number that is evenly distributed between 0 and 1.
func (id sampleID) fraction() float64 { return float64(binary.BigEndian.Uint64(id[:])) / (1 << 64) }

// sample is an object that stands for Weight bytes of similar objects. It is saved as JSON.
type sample struct {
	Owner  Owner
	Kind   Kind
	Key    string `json:",omitzero"`
	Bytes  int64  // size of the object itself
	Weight int64
	Place  place

	id      sampleID
	created time.Time
	isLocal bool // this node has taken the sample

	// Only the goroutine of the keeper uses these fields, and Place.
	isSaved  bool
	isSeen   bool      // the object has been found in the store
	examined time.Time // when the store was last asked for the object
}

// account is the sum of the samples of one owner.
type account struct {
	total  int64
	byKind map[Kind]int64
	recent int64 // the part of total that other nodes may not know yet
}

func newLedger() *ledger {
	l := &ledger{samples: map[sampleID]*sample{}, accounts: map[Owner]*account{}}
	l.salt.Store(new(rand.Text()))
	l.quantum.Store(assumedCapacity / samplesPerStore)
	return l
}

// charge samples an object of a canonical owner, and returns the bytes that it has added.
func (l *ledger) charge(owner Owner, o *Object) int64 {
	// The ID serves as the random number, so that all nodes make the same choice for a named place.
	id := l.identify(&o.place)
	quantum := l.quantum.Load()
	isSampled := id.fraction()*float64(quantum) < float64(o.bytes)
	if !isSampled {
		return 0
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.samples[id] != nil {
		return 0 // The object has been charged before.
	}
	s := &sample{
		Owner:   owner,
		Kind:    o.kind,
		Key:     o.key,
		Bytes:   int64(o.bytes),
		Weight:  max(int64(o.bytes), quantum),
		Place:   o.place,
		id:      id,
		created: time.Now(),
		isLocal: true,
	}
	l.samples[id] = s
	l.countLocked(s, s.created)
	return s.Weight
}

// identify returns the ID of the object at p: a salted hash of a named place, and otherwise a random
// number.
func (l *ledger) identify(p *place) (id sampleID) {
	if !p.isNamed() {
		binary.BigEndian.PutUint64(id[:], mathrand.Uint64())
		binary.BigEndian.PutUint64(id[8:], mathrand.Uint64())
		return id
	}

	b := make([]byte, 0, 256)
	b = binary.AppendVarint(b, p.From)
	b = binary.AppendVarint(b, p.To)
	for _, part := range [...]string{*l.salt.Load(), string(p.Form), p.Key, string(p.Set), string(p.Name)} {
		b = binary.AppendUvarint(b, uint64(len(part)))
		b = append(b, part...)
	}
	sum := sha256.Sum256(b)
	return sampleID(sum[:len(id)])
}

// weigh returns the bytes for which s counts now.
func (l *ledger) weigh(s *sample) int64 {
	// The quantum shrinks with the store, and a single sample from before must not take an innocent
	// user to the limit.
	capped := min(s.Weight, 2*l.quantum.Load())
	return max(capped, s.Bytes) // The object itself does exist.
}

// countLocked adds s to the total, and to the account of its owner.
func (l *ledger) countLocked(s *sample, now time.Time) {
	a := l.accounts[s.Owner]
	if a == nil {
		a = &account{byKind: map[Kind]int64{}}
		l.accounts[s.Owner] = a
	}
	n := l.weigh(s)
	l.total += n
	a.total += n
	a.byKind[s.Kind] += n
	if s.isLocal && now.Sub(s.created) < newsDelay {
		a.recent += n
	}
}

// update calls change, which may add and remove samples, and then computes the accounts again.
func (l *ledger) update(change func(samples map[sampleID]*sample)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(l.samples)
	clear(l.accounts)
	l.total = 0
	now := time.Now()
	for _, s := range l.samples {
		l.countLocked(s, now)
	}
}

// recount computes the accounts again, because they also depend on the time and on the quantum.
func (l *ledger) recount() { l.update(func(map[sampleID]*sample) {}) }

// holdings says how many bytes an owner has stored.
type holdings struct {
	total  int64
	ofKind int64 // the part of total that has one kind
	recent int64 // the part of total that other nodes may not know yet
}

// holdingsOf returns the holdings of a canonical owner, with those of the given kind.
func (l *ledger) holdingsOf(owner Owner, kind Kind) holdings {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a := l.accounts[owner]; a != nil {
		return holdings{total: a.total, ofKind: a.byKind[kind], recent: a.recent}
	}
	return holdings{}
}

// totalBytes returns the bytes that all clients have stored.
func (l *ledger) totalBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

// list returns all samples.
func (l *ledger) list() []*sample {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make([]*sample, 0, len(l.samples))
	for _, s := range l.samples {
		all = append(all, s)
	}
	return all
}

// setCapacity chooses the quantum for a store of the given size.
func (l *ledger) setCapacity(capacity int64) {
	byCapacity := capacity / samplesPerStore
	// The ledger may count more bytes than the store can hold. Even then, it must not have more
	// than about twice samplesPerStore samples.
	byTotal := l.totalBytes() / (2 * samplesPerStore)
	l.quantum.Store(max(byCapacity, byTotal, minQuantum))
}
