package postgres

import (
	"cmp"
	"crypto/sha256"
	"math"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"gopush/internal/store"
)

// noLimit stands for a missing limit on messages or bytes. Sums with it do not overflow.
const noLimit = math.MaxInt64 / 2

// appendCall holds the arguments of append_v2, which sql/14-append.revised.sql documents. The node
// computes everything that does not depend on stored data, because the server's CPU time is the
// scarcer resource. Indexes that are sent to the server start at 1.
//
// The entries are sorted by key, and the "place" of an entry is its index in that order. The "name"
// of an entry is a hash of its key and its idempotency key.
type appendCall struct {
	entries     []store.Entry
	order       []int            // the indexes of the entries that the call stores, sorted by key
	hasVersions bool             // the call is for append_versions_v1
	uses        map[[16]byte]int // for each name, the first place in order that has it

	// These slices have an element for each key.
	keys, owners                         [][]byte
	starts, counts                       []int32
	prevs, earliest, epochs, generations []int64

	// These slices have an element for each entry.
	keyNumbers, sizes                          []int32
	mids, expires, latest, gids, keeps, minIDs []int64
	higherKeeps                                []int64 // like keeps, with the limit of store.Sparing
	forms                                      []int16
	payloads, metas                            [][]byte
	names                                      []pgtype.UUID // nil if no entry has an idempotency key
}

// build sorts c.order, and computes the arguments.
func (c *appendCall) build(maxStored int, sparing *store.Sparing, now int64) {
	entries := c.entries
	slices.SortFunc(c.order, func(a, b int) int {
		return cmp.Or(strings.Compare(entries[a].Key, entries[b].Key), a-b)
	})
	for start, end := 0, 0; start < len(c.order); start = end {
		for end < len(c.order) && c.entry(end).Key == c.entry(start).Key {
			c.addName(end)
			end++
		}
		c.addKey(start, end, now)
		c.addEntries(start, end, maxStored, sparing, now)
	}
}

// entry returns the entry at place i of the sorted order.
func (c *appendCall) entry(i int) *store.Entry { return &c.entries[c.order[i]] }

// span returns the places of the entries of key number k, which counts from 0.
func (c *appendCall) span(k int) (start, end int) {
	if k+1 < len(c.starts) {
		return int(c.starts[k]) - 1, int(c.starts[k+1]) - 1
	}
	return int(c.starts[k]) - 1, len(c.order)
}

// addName adds the name under which the idempotency key of entry i is stored, if it has one.
func (c *appendCall) addName(i int) {
	e := c.entry(i)
	if len(e.IdemKey) == 0 {
		return
	}
	if c.names == nil {
		c.names, c.uses = make([]pgtype.UUID, len(c.order)), map[[16]byte]int{}
	}
	hash := e.IdemHash()
	sum := sha256.Sum256(append(hash[:], e.Key...))
	name := [16]byte(sum[:16])
	c.names[i] = pgtype.UUID{Bytes: name, Valid: true}
	if _, used := c.uses[name]; !used {
		c.uses[name] = i
	}
}

// firstUse returns the place of the first entry that has the same key and idempotency key as entry
// i, and reports whether that is an earlier entry.
func (c *appendCall) firstUse(i int) (place int, isEarlier bool) {
	if c.names == nil || !c.names[i].Valid {
		return i, false
	}
	place = c.uses[c.names[i].Bytes]
	return place, place < i
}

// chainLength returns how many leading entries in the range [start, end) are valid. All entries in
// the range belong to one key. An entry is valid if its ID is above its Prev, its Prev is the ID of
// the preceding entry, and it repeats no idempotency key of this call. The server stores at most
// that many entries of the key.
func (c *appendCall) chainLength(start, end int) int {
	for i := start; i < end; i++ {
		e := c.entry(i)
		_, isDuplicate := c.firstUse(i)
		if isDuplicate || e.ID <= e.Prev || i > start && e.Prev != c.entry(i-1).ID {
			return i - start
		}
	}
	return end - start
}

func (c *appendCall) addKey(start, end int, now int64) {
	first, earliest := c.entry(start), int64(noLimit)
	for i := start; i < end; i++ {
		earliest = min(earliest, c.entry(i).Expires.UnixMilli())
	}
	var owner store.Owner
	if first.Owner != nil {
		owner = *first.Owner
	}
	c.keys = append(c.keys, []byte(first.Key))
	c.starts = append(c.starts, int32(start+1))
	c.counts = append(c.counts, int32(c.chainLength(start, end)))
	c.prevs = append(c.prevs, first.Prev)
	c.earliest = append(c.earliest, max(earliest, now+sweepDelay.Milliseconds()))
	c.owners = append(c.owners, []byte(owner.Name))
	c.epochs = append(c.epochs, owner.Epoch)
	c.generations = append(c.generations, owner.Generation)
}

// addEntries adds the entries of the key that addKey has just added. It combines the length limit
// and the trim options of each entry with those of the earlier entries, so that the server trims
// the key only once.
func (c *appendCall) addEntries(start, end, maxStored int, sparing *store.Sparing, now int64) {
	keep, higherKeep := int64(noLimit), int64(noLimit)
	var minID, latest int64
	for i := start; i < end; i++ {
		e := c.entry(i)
		expires := e.Expires.UnixMilli()
		if c.hasVersions {
			keep, higherKeep, minID = noLimit, noLimit, 0 // The server trims after each entry.
		} else if expires > now {
			keep, higherKeep = keep+1, higherKeep+1 // earlier limits do not apply to this entry
		}
		if limit := e.Limit(maxStored); limit > 0 {
			keep = min(keep, int64(limit))
			higherKeep = min(higherKeep, int64(max(limit, sparing.LimitOf(e))))
		}
		if e.Trim.Keep != 0 { // a negative Keep keeps nothing
			keep = min(keep, int64(max(e.Trim.Keep, 0)))
			higherKeep = min(higherKeep, int64(max(e.Trim.Keep, 0)))
		}
		minID = max(minID, min(e.Trim.MinID, min(e.ID, math.MaxInt64-1)+1))

		c.keyNumbers = append(c.keyNumbers, int32(len(c.keys)))
		c.mids = append(c.mids, e.ID)
		c.expires = append(c.expires, expires)
		c.latest = append(c.latest, latest)
		c.gids = append(c.gids, int64(e.GID))
		c.sizes = append(c.sizes, int32(e.Size()))
		c.forms = append(c.forms, int16(e.Form))
		c.payloads = append(c.payloads, e.Payload)
		c.metas = append(c.metas, e.Meta.Encode(nil))
		c.keeps = append(c.keeps, keep)
		c.higherKeeps = append(c.higherKeeps, higherKeep)
		c.minIDs = append(c.minIDs, minID)
		latest = max(latest, expires)
	}
}

func (c *appendCall) args(now, idempotencyExpires int64) []any {
	keeps := append(c.keeps, c.higherKeeps...)
	if c.hasVersions {
		replaces := column(c.order, func(i int) bool { return c.entries[i].Replaces })
		return []any{
			now, idempotencyExpires,
			c.keys, c.starts, c.counts, c.prevs, c.earliest, c.owners, c.epochs, c.generations,
			replaces, c.mids, c.expires, c.gids, c.sizes, c.forms, c.payloads, c.metas,
			keeps, c.minIDs, c.names,
		}
	}
	return []any{
		now, idempotencyExpires,
		c.keys, c.starts, c.counts, c.prevs, c.earliest, c.owners, c.epochs, c.generations,
		c.keyNumbers, c.mids, c.expires, c.latest, c.gids, c.sizes, c.forms, c.payloads, c.metas,
		keeps, c.minIDs, c.names,
	}
}
