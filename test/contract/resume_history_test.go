package contract

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/message"
)

// A fate says what has become of a pushed message.
type fate int

const (
	kept       fate = iota
	unstored        // it was never stored
	superseded      // a later version has replaced or edited it
	removed         // it was deleted or trimmed, or has expired
	lost            // the store has lost it
)

// An entry is a message of a history.
type entry struct {
	id   int64
	fate fate
	name string // shared by the versions of a message
}

// A history changes a key at random, and records what the manual says becomes of each message. The
// messages are numbered from 0, and the payload of each has its number.
type history struct {
	room    *room
	random  *rand.Rand
	entries []entry
	backup  []entry // the entries at the time of the store's backup
	// beforeLoss is the number of entries that were pushed before the store has lost data, or -1.
	beforeLoss int
	expiresAt  time.Time // when the last message with a short lifetime expires
}

// filler makes a payload large.
var filler = strings.Repeat("x", 1000)

// play makes the given number of changes.
func (h *history) play(changes int) {
	for range changes {
		target := h.pickKept()
		switch n := h.random.IntN(20); {
		case n < 6 || target < 0:
			h.push(entry{}, "expire=3600", 0)
		case n < 9: // Two of these fill a page, and some are larger than a page.
			h.push(entry{}, "expire=3600", 35+h.random.IntN(40))
		case n < 10:
			h.push(entry{fate: unstored}, "expire=0", 0)
		case n < 11:
			h.push(entry{fate: removed}, "expire=1", 0)
			h.expiresAt = time.Now().Add(2 * time.Second)
		case n < 15:
			name := fmt.Sprint("row", h.random.IntN(2))
			h.supersede(entry{name: name}, "expire=3600&replace="+name)
		case n < 16:
			old := h.entries[target]
			h.supersede(old, fmt.Sprint("edit=", old.id))
		case n < 17:
			h.delete(target)
		case n < 18:
			h.delete(h.newestKept())
		case n < 19:
			h.room.c.node().AskRedis("XTRIM", h.room.key, "MINID", fmt.Sprint(h.entries[target].id))
			h.setFates(h.entries[:target], kept, removed)
		case h.random.IntN(3) == 0:
			h.room.c.node().DeleteMessages(url.PathEscape(h.room.key))
			h.setFates(h.entries, kept, removed)
		}
	}
}

// push pushes the next message with the given query, and with that many kilobytes of filler.
func (h *history) push(e entry, query string, kilobytes int) {
	c, number := h.room.c, len(h.entries)
	payload := strconv.Quote(numberedText(number) + strings.Repeat(filler, kilobytes))
	id, err := message.ParseID(c.node().PushID(url.PathEscape(h.room.key), payload, "?"+query))
	if err != nil {
		c.t.Fatal(err)
	}

	e.id = id
	if e.name == "" {
		e.name = fmt.Sprint("message", number)
	}
	h.entries = append(h.entries, e)
}

// supersede pushes a new version of the message with the name of e.
func (h *history) supersede(e entry, query string) {
	for i := range h.entries {
		if old := &h.entries[i]; old.name == e.name && old.fate == kept {
			old.fate = superseded
		}
	}
	h.push(e, query, 0)
}

func (h *history) delete(number int) {
	h.room.c.node().DeleteMessages(url.PathEscape(h.room.key), h.entries[number].id)
	h.entries[number].fate = removed
}

func (*history) setFates(entries []entry, from, to fate) {
	for i := range entries {
		if entries[i].fate == from {
			entries[i].fate = to
		}
	}
}

// noteLoss records that the store has returned to h.backup.
func (h *history) noteLoss() {
	h.beforeLoss = len(h.entries)
	copy(h.entries, h.backup)
	for _, f := range []fate{kept, superseded, removed} {
		h.setFates(h.entries[len(h.backup):], f, lost)
	}
}

// keptFrom returns the numbers of the stored messages, beginning with the given number.
func (h *history) keptFrom(first int) (numbers []int) {
	for n := first; n < len(h.entries); n++ {
		if h.entries[n].fate == kept {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// pickKept returns the number of a random stored message, or -1.
func (h *history) pickKept() int {
	numbers := h.keptFrom(0)
	if len(numbers) == 0 {
		return -1
	}
	return numbers[h.random.IntN(len(numbers))]
}

func (h *history) newestKept() int { return slices.Max(h.keptFrom(0)) }

// newestStored returns the number of the last message that was ever stored, or -1.
func (h *history) newestStored() int {
	n := len(h.entries) - 1
	for n >= 0 && h.entries[n].fate == unstored {
		n--
	}
	return n
}

// needsNotice reports whether a client must be told that it lacks a message between the numbers
// "from" and "to", of which the latter is excluded.
func (h *history) needsNotice(from, to int) bool {
	return slices.ContainsFunc(h.entries[from:to], func(e entry) bool {
		// A client that resumes from 0 is not told of messages that have left no trace.
		return e.fate == removed || e.fate == lost && from > 0
	})
}

// allowsNotice reports whether a client that resumes before the message "from" may get a notice
// just before the message "to".
func (h *history) allowsNotice(from, to int) bool {
	isBeforeLoss := from <= h.beforeLoss
	return isBeforeLoss || slices.ContainsFunc(h.entries[from:to], func(e entry) bool {
		return e.fate == removed || e.fate == superseded && h.hasRemovedVersion(e)
	})
}

// hasRemovedVersion reports whether a later version of e was removed.
func (h *history) hasRemovedVersion(e entry) bool {
	return slices.ContainsFunc(h.entries, func(other entry) bool {
		return other.name == e.name && other.id > e.id && other.fate == removed
	})
}

// String lists the messages that are not kept, for error messages.
func (h *history) String() string {
	names := map[fate]string{unstored: "unstored", superseded: "superseded", removed: "removed", lost: "lost"}
	var list []string
	for n, e := range h.entries {
		if e.fate != kept {
			list = append(list, fmt.Sprint(n, " is ", names[e.fate]))
		}
	}
	return fmt.Sprintf("of %d messages, %s", len(h.entries), strings.Join(list, ", "))
}
