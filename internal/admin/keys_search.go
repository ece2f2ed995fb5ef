package admin

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/message"
)

// find returns the page of keys that q asks for.
func (d *directory) find(ctx context.Context, q KeyQuery) (page KeyPage, err error) {
	f := finding{directory: d, KeyQuery: q, until: time.Now().Add(findTime)}
	if q.Busiest {
		err = f.busiest(ctx)
	} else {
		err = f.byName(ctx)
	}
	if err != nil {
		return page, err
	}
	rows, err := f.describe(ctx)
	slices.Sort(f.missing)
	return KeyPage{Keys: rows, Next: f.next, Missing: slices.Compact(f.missing)}, err
}

// findTime limits the search for one page of keys. After that time, the page contains the keys
// found so far, possibly none, and the next page continues from there. Only a Redis with hundreds
// of thousands of keys takes that long: its keys are unordered, so a prefix search must scan all of
// them.
const findTime = 5 * time.Second

// finding is the state of the search for one page of keys.
type finding struct {
	*directory
	KeyQuery
	until time.Time

	found   []string
	next    string // cursor for the next page
	missing []string
}

func (f *finding) ask(ctx context.Context, q keyQuery) ([]seenKey, error) {
	seen, missing, err := f.list.Ask(ctx, "", q)
	f.missing = append(f.missing, missing...)
	return seen, err
}

// busiest finds the keys with the highest push rates. Its cursor is an offset, because the rates
// change constantly.
func (f *finding) busiest(ctx context.Context) (err error) {
	before := 0
	idleAfter, isIdle := strings.CutPrefix(f.After, idlePart)
	if f.After != "" && (!isIdle || !f.Idle) {
		if before, err = strconv.Atoi(f.After); err != nil || before < 0 {
			return ErrAfter
		}
	}
	seen, err := f.ask(ctx, keyQuery{Busiest: true, Prefix: f.Prefix})
	if err != nil {
		return err
	}
	seen = sumKeys(seen)
	busy := make(map[string]bool, len(seen))
	for _, k := range seen {
		busy[k.Key] = true
	}
	if isIdle {
		return f.idle(ctx, idleAfter, busy)
	}
	slices.SortStableFunc(seen, func(a, b seenKey) int { return cmp.Compare(b.Pushes, a.Pushes) })
	seen = seen[min(before, len(seen)):]
	if len(seen) > f.Limit {
		seen = seen[:f.Limit]
		f.next = strconv.Itoa(before + f.Limit)
	}
	for _, k := range seen {
		f.found = append(f.found, k.Key)
	}
	if f.Idle && f.next == "" {
		return f.idle(ctx, "", busy)
	}
	return nil
}

// idlePart is the prefix of a KeyQuery.After value that continues with the idle keys. The rest of
// the value is the After value for listing keys by name.
const idlePart = "idle:"

// idle fills the page with keys that are not busy, by name.
func (f *finding) idle(ctx context.Context, after string, busy map[string]bool) error {
	for !f.isFull() {
		named := finding{directory: f.directory, until: f.until}
		named.KeyQuery = KeyQuery{Prefix: f.Prefix, Limit: f.Limit - len(f.found), After: after}
		if err := named.byName(ctx); err != nil {
			return err
		}
		f.missing = append(f.missing, named.missing...)
		f.found = append(f.found, slices.DeleteFunc(named.found, func(key string) bool { return busy[key] })...)
		if after = named.next; after == "" {
			return nil
		}
	}
	f.next = idlePart + after
	return nil
}

// A listing by name has two parts. The first contains the stored keys, in the store's order. The
// second contains the keys that have subscribers but no stored data. A cursor starts with the
// prefix of its part.
const (
	storedPart     = "stored:"
	subscribedPart = "subscribed:"
)

// byName finds keys with a prefix.
func (f *finding) byName(ctx context.Context) error {
	after, isSubscribed := strings.CutPrefix(f.After, subscribedPart)
	if !isSubscribed {
		var isStored bool
		if after, isStored = strings.CutPrefix(f.After, storedPart); !isStored && f.After != "" {
			return ErrAfter
		}
		if more, err := f.stored(ctx, after); more || err != nil {
			return err
		}
		after = ""
	}
	err := f.subscribed(ctx, after)
	slices.Sort(f.found)
	return err
}

// stored adds keys from the store to the page, and reports whether the store has more.
func (f *finding) stored(ctx context.Context, after string) (more bool, err error) {
	for {
		keys, next, err := f.hub.Keys(ctx, f.Prefix, after, f.Limit-len(f.found))
		if err != nil {
			return false, err
		}
		f.found = append(f.found, keys...)
		slices.Sort(f.found)
		f.found = slices.Compact(f.found)
		if after = next; after == "" {
			return false, nil
		}
		if f.isFull() {
			f.next = storedPart + after
			return true, nil
		}
	}
}

func (f *finding) isFull() bool { return len(f.found) >= f.Limit || time.Now().After(f.until) }

// subscribed adds keys that clients subscribe to and that the store does not have.
func (f *finding) subscribed(ctx context.Context, after string) error {
	for !f.isFull() {
		seen, err := f.ask(ctx, keyQuery{Prefix: f.Prefix, After: after, Limit: f.Limit})
		if err != nil {
			return err
		}
		seen = sumKeys(seen)
		isLast := len(seen) < f.Limit
		seen = seen[:min(len(seen), f.Limit)]
		names := make([]string, len(seen))
		for i := range seen {
			names[i] = seen[i].Key
		}
		infos, err := f.hub.Infos(ctx, names)
		if err != nil {
			return err
		}
		for i, key := range names {
			if after = key; !infos[i].Exists {
				f.found = append(f.found, key)
			}
			if len(f.found) == f.Limit {
				isLast = isLast && i == len(names)-1
				break
			}
		}
		if isLast {
			return nil
		}
	}
	f.next = subscribedPart + after
	return nil
}

// describe returns a row for each key that was found.
func (f *finding) describe(ctx context.Context) ([]KeyRow, error) {
	if len(f.found) == 0 {
		return nil, nil
	}
	infos, err := f.hub.Infos(ctx, f.found)
	if err != nil {
		return nil, err
	}
	seen, err := f.ask(ctx, keyQuery{Keys: f.found})
	if err != nil {
		return nil, err
	}
	known := make(map[string]seenKey, len(f.found))
	for _, k := range sumKeys(seen) {
		known[k.Key] = k
	}
	rows := make([]KeyRow, len(f.found))
	for i, key := range f.found {
		k := known[key]
		rows[i] = KeyRow{Key: key, Subscribers: k.Subscribers, Stored: infos[i].Stored, Pushes: math.Round(k.Pushes*100) / 100}
		if infos[i].Last != 0 {
			rows[i].Last = message.FormatID(infos[i].Last)
		}
	}
	return rows, nil
}
