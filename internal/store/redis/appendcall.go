package redis

import (
	"fmt"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

// This file writes the arguments of lua/append.lua and reads its reply. The script describes both.

const (
	argsPerPart  = 2 // script arguments for each key: its owner and its number of entries
	argsPerEntry = 8 // script arguments for each entry; see appendEntryArgs
)

// appendCall returns the call of append.lua that stores the entries of the given parts. Each part
// must belong to a different key.
func (s *messageStore) appendCall(parts []part, entries []store.Entry) scriptCall {
	names := make([]string, 0, len(kinds)*len(parts))
	args := append(make([]string, 0, 6+(argsPerPart+argsPerEntry)*len(parts)), s.data.timeArgs()...)
	window := s.idemWindow.Load()
	args = append(args, formatInt(s.maxStored.Load()), strconv.Itoa(s.sparing.Limit()))
	args = append(args, formatInt(window), formatInt(min(window, message.BriefIdemWindow.Milliseconds())))
	owner, ownerText := (*store.Owner)(nil), ""
	for _, p := range parts {
		if o := entries[p.entries[0]].Owner; o != owner {
			owner, ownerText = o, formatOwner(o)
		}
		count := len(p.entries)
		if p.followsRefused {
			count = -count
		}
		names, args = s.keyspace.appendNames(names, p.key), append(args, ownerText, strconv.Itoa(count))
		for _, i := range p.entries {
			args = appendEntryArgs(args, &entries[i])
			if len(entries[i].IdemKey) > 0 {
				names = append(names, s.keyspace.idemName(&entries[i]))
			}
			if entries[i].Replaces {
				names = append(names, s.keyspace.name(versionsKind, p.key))
			}
		}
	}
	return scriptCall{appendScript, names, args}
}

func appendEntryArgs(args []string, e *store.Entry) []string {
	prev, options := "", ""
	if e.Prev != store.AnyPrev {
		prev = formatID(e.Prev)
	}
	if len(e.IdemKey) > 0 || e.Trim.Keep != 0 || e.Trim.MinID > 0 || e.MaxStored != 0 || e.Meta != nil {
		options = formatOptions(e)
	}
	return append(args, formatID(e.ID), prev, formatTime(e.Expires), strconv.Itoa(e.GID),
		strconv.Itoa(int(e.Form)), rueidis.BinaryString(e.Payload), formatStreamID(e.ID), options)
}

// formatOptions returns the last script argument of an entry.
func formatOptions(e *store.Entry) string {
	b := append(make([]byte, 0, 64), formatBool(len(e.IdemKey) > 0)...)
	if e.Replaces {
		b[0] += 2
	}
	if message.IsBriefIdemKey(e.IdemKey) {
		b[0] += 4
	}
	b = append(strconv.AppendInt(append(b, ' '), int64(e.Trim.Keep), 10), ' ')
	if e.Trim.MinID > 0 {
		b = append(b, formatStreamID(e.Trim.MinID)...)
	}
	b = append(b, ' ')
	if e.MaxStored != 0 || e.Meta.StreamKind() != message.NoStream {
		b = strconv.AppendInt(b, int64(e.Limit(0)), 10)
	}
	b = append(b, ' ')
	if meta := e.Meta.Encode(nil); len(meta) > 0 {
		b = strconv.AppendInt(b, int64(e.Meta.Size()), 10)
		b = append(append(b, metaFieldPrefix...), meta...)
	}
	return string(b)
}

// appendOutcome is the result of one call of append.lua for the entries of one key.
type appendOutcome struct {
	err    error // error of all entries; if set, the other fields are not valid
	stored int   // the number of entries that are stored, or allStored
	last   int64 // ID of the key's last stored message before the script ran
	// duplicates has two values for each entry whose idempotency key was used before: the entry's
	// position in the part, counted from 1, and the ID of the message that was stored first.
	duplicates []int64
	// replaced has four values for each entry that has replaced a version; see lua/append.lua.
	replaced []int64
	// sparedLength is the key's length if messages were spared, and otherwise 0; see store.Sparing.
	sparedLength int
}

const allStored = maxCallMessages

// wrongKind is appendOutcome.last if the first entry does not fit the kind of its key.
const wrongKind = -1

// parseAppendOutcome parses the reply for one key.
func parseAppendOutcome(r *rueidis.RedisMessage) appendOutcome {
	if !r.IsArray() {
		last, err := r.AsInt64()
		return appendOutcome{err: err, stored: allStored, last: last}
	}
	values, err := r.AsIntSlice()
	if err == nil {
		err = parseOwnerRefusal(values)
	}
	if err == nil && len(values) < 2 {
		err = fmt.Errorf("append.lua replied %v", values)
	}
	if err != nil {
		return appendOutcome{err: err}
	}
	sparedLength := 0
	if last := len(values) - 1; last%2 == 0 {
		sparedLength, values = int(values[last]), values[:last]
	}
	end := 2
	for end+4 <= len(values) && values[end] < 0 {
		end += 4
	}
	return appendOutcome{stored: int(values[0]), last: values[1], replaced: values[2:end], duplicates: values[end:], sparedLength: sparedLength}
}

// setResults writes the error of each entry of p to results. In a stored entry whose Prev is
// store.AnyPrev, it sets Prev to the ID that was the key's last before the script ran.
func (a appendOutcome) setResults(results []error, p *part, entries []store.Entry) {
	for n, i := range p.entries {
		if len(a.replaced) > 0 && a.replaced[0] == -int64(n+1) {
			entries[i].Replaced = store.Version{ID: a.replaced[2], First: a.replaced[3]}
			a.replaced = a.replaced[4:]
		}
		switch e := &entries[i]; {
		case a.err != nil:
			results[i] = fmt.Errorf("append to %q: %w", p.key, a.err)
		case len(a.duplicates) > 0 && a.duplicates[0] == int64(n+1):
			results[i] = &store.DuplicateError{ID: a.duplicates[1]}
			a.duplicates = a.duplicates[2:]
		case n == 0 && a.last == wrongKind:
			results[i] = e.StreamError()
		case n >= a.stored:
			results[i] = fmt.Errorf("append %d after %d to %q, whose last was %d: %w", e.ID, e.Prev, p.key, a.last, store.ErrOrder)
		case e.Prev == store.AnyPrev:
			e.Prev = a.last
		}
	}
}
