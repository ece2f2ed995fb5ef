package why

import (
	"hash/maphash"
	"slices"
)

// detailedPositions is the number of positions that a Census keeps before it begins to summarize.
const detailedPositions = 5000

// A Census fills Facts.Positions with the positions of a key, in memory that does not grow with the
// number of devices.
//
// Most users and tokens of a large key have no connection record, and differ only in their names
// and times. The Census sorts them into classes, whose members get the same answer for every
// message in question. It keeps as many members of a class as an answer can name, and only counts
// the others, in Position.alike.
type Census struct {
	facts    *Facts
	targets  []*target
	perClass int            // how many members of a class are kept
	isNeeded map[owner]bool // the owners that other facts refer to

	seed    maphash.Seed
	classes map[uint64]class // by the hash of their traits
	pending []Position       // the positions of one user or token, of which more may follow
}

// A class is a set of users or tokens with the same traits.
type class struct {
	kept int // the number of members in Facts.Positions
	last int // the index of a position of the last such member
}

// NewCensus empties f.Positions, and returns a Census for questions about the messages with the
// given IDs. The caller must have set the messages, records, reads and deletions of f.
func (f *Facts) NewCensus(ids []int64) *Census {
	f.Positions = nil
	c := &Census{
		facts: f, perClass: maxNamedClients, isNeeded: make(map[owner]bool),
		seed: maphash.MakeSeed(), classes: make(map[uint64]class),
	}
	if len(ids) == 1 {
		c.perClass = maxReceipts + 1 // Only Explain lists receipts.
	}

	for _, id := range ids {
		m := f.findTarget(id)
		c.targets = append(c.targets, m)
		c.isNeeded[owner{user: m.sender()}] = true
	}
	for i := range f.Records {
		c.isNeeded[owner{user: f.Records[i].User}] = true
		c.isNeeded[owner{token: f.Records[i].Token}] = true
	}
	for i := range f.Reads {
		c.isNeeded[owner{user: f.Reads[i].User}] = true
	}
	return c
}

// Add adds a position. The positions of one user or token must follow each other.
func (c *Census) Add(p Position) {
	if len(c.pending) > 0 {
		previous := c.pending[0].Holder
		previous.Device = p.Device
		if previous != p.Holder {
			c.Flush()
		}
	}
	c.pending = append(c.pending, p)
}

// Flush keeps or counts the last user or token. Call it after the last call of Add.
func (c *Census) Flush() {
	f, owned := c.facts, c.pending
	c.pending = c.pending[:0]
	if len(f.Positions) < detailedPositions || len(owned) == 0 || c.needsName(owned) {
		f.Positions = append(f.Positions, owned...)
		return
	}

	traits := c.hashTraits(owned)
	found := c.classes[traits]
	if found.kept == c.perClass {
		f.Positions[found.last].alike++
		return
	}
	c.classes[traits] = class{kept: found.kept + 1, last: len(f.Positions)}
	f.Positions = append(f.Positions, owned...)
}

// needsName reports whether the answers depend on who the holder of the positions is.
func (c *Census) needsName(owned []Position) bool {
	first := &owned[0] // This is the read marker, if there is one.
	isMuted := func(m *target) bool { return first.Marks.MuteEnd() >= m.firstID() }
	return c.isNeeded[first.owner()] || first.Marks != nil && slices.ContainsFunc(c.targets, isMuted)
}

// hashTraits returns a hash of all that this package asks about the positions of a client without
// connections. If you add such a question, add it here too.
func (c *Census) hashTraits(owned []Position) uint64 {
	var hash maphash.Hash
	hash.SetSeed(c.seed)
	write := func(traits ...bool) {
		var bits byte
		for i, isSet := range traits {
			if isSet {
				bits |= 1 << i
			}
		}
		_ = hash.WriteByte(bits) // It never fails.
	}

	for i := range owned {
		p := &owned[i]
		write(p.User == "", p.IsReadMarker(), p.resumes(), p.ID == 0, p.showsReading(), p.Marks == nil)
		for _, m := range c.targets {
			write(p.ID < m.id, p.ID == m.id, p.wasEnrolledAfter(m), c.facts.proves(p, m), c.facts.wasStoredAt(m, p.Time), p.Time.Before(c.facts.completeSince()))
			if p.Marks != nil {
				isRead, set := p.Marks.Read(m.firstID())
				write(isRead, set.IsZero(), p.hasMarked(m), p.Marks.Dismisses(m.firstID()))
			}
		}
	}
	return hash.Sum64()
}

// count returns the number of clients that c stands for, including itself.
func (c *client) count() int {
	n := 1
	for _, p := range c.positions {
		n += p.alike
	}
	return n
}

// isSummarized reports whether a Census has left out the names of some users or tokens.
func (f *Facts) isSummarized() bool {
	return slices.ContainsFunc(f.Positions, func(p Position) bool { return p.alike > 0 })
}
