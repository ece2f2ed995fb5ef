package transfer

import (
	"fmt"
	"hash/maphash"
	"math"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Kind is a kind of object in a store.
type Kind int

// The kinds of objects.
const (
	Keys Kind = iota
	Messages
	Groups
	Consumers
	PendingEntries
	IdemKeys
	Tokens
	Items
	Series
	kinds
)

// String returns the name of the kind, in the plural.
func (k Kind) String() string {
	return [kinds]string{"keys", "messages", "consumer groups", "consumers", "pending entries", "idempotency keys", "tokens", "records of features", "lists of versions"}[k]
}

// Noun returns the name of the kind in the form that follows the number n.
func (k Kind) Noun(n int64) string {
	if n != 1 {
		return k.String()
	}
	return [kinds]string{"key", "message", "consumer group", "consumer", "pending entry", "idempotency key", "token", "record of a feature", "list of versions"}[k]
}

// Counts has the number of objects of each Kind.
type Counts [kinds]int64

// A checksum summarizes the data of a store. It adds up the hashes of all objects, so their order
// does not matter.
//
// Objects expire while they are copied, and Redis removes them. So there is one sum for each period
// in which objects expire, and a comparison leaves out the periods that have begun.
type checksum struct {
	seed   maphash.Seed
	began  int64 // in Unix seconds
	sums   map[period]total
	counts Counts
	buffer []byte
}

// period identifies the objects of one kind that expire from a time on, in Unix seconds.
type period struct {
	kind  Kind
	start int64
}

type total struct {
	count int64
	hash  uint64
}

func newChecksum(now time.Time) *checksum {
	return &checksum{seed: maphash.MakeSeed(), began: now.Unix(), sums: map[period]total{}}
}

// emptyCopy returns a checksum without data that can be compared with c.
func (c *checksum) emptyCopy() *checksum {
	return &checksum{seed: c.seed, began: c.began, sums: map[period]total{}}
}

// periodStart returns the start of the period that contains a time. The periods last a second
// during the first hour, and a minute during the first week. One more period has all later times.
func (c *checksum) periodStart(t time.Time) int64 {
	const minute, hour, week = 60, 3600, 7 * 24 * 3600
	switch after := t.Unix() - c.began; {
	case t.IsZero() || after >= week:
		return math.MaxInt64
	case after >= hour:
		return t.Unix() - after%minute
	}
	return t.Unix()
}

// addObject adds an object whose fields are in value, which must hold no pointers.
func (c *checksum) addObject[T comparable](kind Kind, expires time.Time, value T) {
	p := period{kind, c.periodStart(expires)}
	sum := c.sums[p]
	c.sums[p] = total{sum.count + 1, sum.hash + maphash.Comparable(c.seed, value)}
	c.counts[kind]++
}

// fields has room for the fields of any object.
type fields struct {
	names   [3]string
	numbers [5]int64
	data    [2]uint64 // hashes of byte slices
}

func (c *checksum) hash(b []byte) uint64 { return maphash.Bytes(c.seed, b) }

func (c *checksum) add(b *store.Batch) {
	for i := range b.Keys {
		c.addPart(&b.Keys[i])
	}
	for _, r := range b.IdemKeys {
		digest := r.Digest()
		c.addObject(IdemKeys, r.Expires, fields{numbers: [5]int64{r.ID, r.Expires.UnixMilli()}, data: [2]uint64{c.hash(digest[:])}})
	}
	for _, t := range b.Tokens {
		c.addObject(Tokens, t.KeptUntil(), fields{[3]string{t.Key}, [5]int64{int64(t.Lifetime), t.Expires.UnixMilli()}, [2]uint64{c.hash(t.Hash[:])}})
	}
	for _, it := range b.Items {
		c.addObject(Items, it.Expires, fields{[3]string{it.Set, it.Name}, [5]int64{it.Version, it.ExpiresMilli()}, [2]uint64{c.hash(it.Value)}})
	}
}

func (c *checksum) addPart(part *store.KeyPart) {
	var never time.Time
	if !part.IsContinued {
		c.addObject(Keys, never, struct {
			key  string
			info store.Info
		}{part.Key, part.Info})
	}
	for _, g := range part.Groups {
		c.addObject(Groups, never, fields{names: [3]string{part.Key, g.Name}, numbers: [5]int64{g.Last, g.Read}})
		for _, consumer := range g.Consumers {
			c.addObject(Consumers, never, fields{names: [3]string{part.Key, g.Name, consumer.Name}, numbers: [5]int64{consumer.Seen.UnixMilli()}})
		}
	}
	for i := range part.Messages {
		m := &part.Messages[i]
		c.buffer = m.Meta.Encode(c.buffer[:0])
		expires := min(m.Expires.UnixMilli(), message.Never.UnixMilli())
		c.addObject(Messages, m.Expires, fields{
			[3]string{part.Key}, [5]int64{m.ID, m.Prev, expires, int64(m.GID), int64(m.Form)}, [2]uint64{c.hash(m.Payload), c.hash(c.buffer)},
		})
	}
	// The ranges of replaced IDs (store.Run) are left out. If a series expires during the copy, its
	// ranges move to another series, which would change the checksum.
	for _, r := range part.Series {
		ids := c.hash(fmt.Append(nil, r.IDs))
		c.addObject(Series, r.Expires, fields{names: [3]string{part.Key, r.Series}, data: [2]uint64{ids}})
	}
	// The time of delivery is left out, because Redis keeps it relative to its own clock.
	for _, p := range part.Pending {
		c.addObject(PendingEntries, never, fields{names: [3]string{part.Key, p.Group, p.Consumer}, numbers: [5]int64{p.ID, p.Count}})
	}
}

// compare returns an error that wraps ErrDiffers, unless c and source have the same unexpired
// objects.
func (c *checksum) compare(source *checksum, now time.Time) error {
	got, want := c.unexpired(now), source.unexpired(now)
	for kind := range kinds {
		switch {
		case got[kind].count != want[kind].count:
			return fmt.Errorf("%w: it has %d %v instead of %d", ErrDiffers, got[kind].count, kind, want[kind].count)
		case got[kind] != want[kind]:
			return fmt.Errorf("%w in the contents of its %v", ErrDiffers, kind)
		}
	}
	return nil
}

func (c *checksum) unexpired(now time.Time) (totals [kinds]total) {
	for p, sum := range c.sums {
		if p.start > now.Unix() {
			totals[p.kind].count += sum.count
			totals[p.kind].hash += sum.hash
		}
	}
	return totals
}
