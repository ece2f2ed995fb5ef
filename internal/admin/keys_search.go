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
func (d *keyDirectory) find(ctx context.Context, q keyListQuery) (page KeyPage, err error) {
	f := keySearch{keyDirectory: d, keyListQuery: q, deadline: time.Now().Add(keySearchTimeout)}
	if q.Busiest {
		err = f.findBusiest(ctx)
	} else {
		err = f.findByName(ctx)
	}
	if err != nil {
		return page, err
	}
	rows, err := f.describe(ctx)
	slices.Sort(f.missing)
	return KeyPage{Keys: rows, Next: f.next, Missing: slices.Compact(f.missing)}, err
}

// keySearchTimeout limits the search for one page of keys. After that time, the page contains the
// keys found so far, possibly none, and the next page continues from there. Only a Redis with
// hundreds of thousands of keys takes that long: its keys are unordered, so a prefix search must
// scan all of them.
const keySearchTimeout = 5 * time.Second

// keySearch is the state of the search for one page of keys.
type keySearch struct {
	*keyDirectory
	keyListQuery
	deadline time.Time

	found   []string
	next    string // cursor for the next page
	missing []string
}

func (f *keySearch) askNodes(ctx context.Context, q nodeKeyQuery) ([]keyActivity, error) {
	activity, missing, err := f.question.Ask(ctx, "", q)
	f.missing = append(f.missing, missing...)
	return activity, err
}

// findBusiest finds the keys with the highest push rates. Its pagination cursor is the number of
// keys already listed. A rate could not serve as the cursor, because the rates change constantly.
func (f *keySearch) findBusiest(ctx context.Context) (err error) {
	before := 0
	idleAfter, isIdle := strings.CutPrefix(f.After, idleCursorPrefix)
	if f.After != "" && (!isIdle || !f.Idle) {
		before, err = strconv.Atoi(f.After)
		if err != nil || before < 0 {
			return errBadCursor
		}
	}
	activity, err := f.askNodes(ctx, nodeKeyQuery{Busiest: true, Prefix: f.Prefix})
	if err != nil {
		return err
	}
	activity = sumByKey(activity)
	busy := make(map[string]bool, len(activity))
	for _, k := range activity {
		busy[k.Key] = true
	}
	if isIdle {
		return f.findIdle(ctx, idleAfter, busy)
	}
	slices.SortStableFunc(activity, func(a, b keyActivity) int { return cmp.Compare(b.Pushes, a.Pushes) })
	activity = activity[min(before, len(activity)):]
	if len(activity) > f.Limit {
		activity = activity[:f.Limit]
		f.next = strconv.Itoa(before + f.Limit)
	}
	for _, k := range activity {
		f.found = append(f.found, k.Key)
	}
	if f.Idle && f.next == "" {
		return f.findIdle(ctx, "", busy)
	}
	return nil
}

// idleCursorPrefix begins a pagination cursor (keyListQuery.After) once the busiest keys have been
// listed and the listing continues with all other keys. The rest of the cursor is a cursor for
// findByName.
const idleCursorPrefix = "idle:"

// findIdle fills the rest of the page with keys in name order. It skips the keys in the set busy,
// which were already listed by push rate.
func (f *keySearch) findIdle(ctx context.Context, after string, busy map[string]bool) error {
	for !f.isFull() {
		named := keySearch{
			keyDirectory: f.keyDirectory, deadline: f.deadline,
			keyListQuery: keyListQuery{Prefix: f.Prefix, Limit: f.Limit - len(f.found), After: after},
		}
		if err := named.findByName(ctx); err != nil {
			return err
		}
		f.missing = append(f.missing, named.missing...)
		f.found = append(f.found, slices.DeleteFunc(named.found, func(key string) bool { return busy[key] })...)
		after = named.next
		if after == "" {
			return nil
		}
	}
	f.next = idleCursorPrefix + after
	return nil
}

// A listing by name first returns the stored keys, in the store's order, and then the keys that
// have subscribers but no stored data. The pagination cursor begins with one of these prefixes, to
// say which of the two kinds of keys comes next.
const (
	storedCursorPrefix     = "stored:"
	subscribedCursorPrefix = "subscribed:"
)

// findByName fills the page with keys that begin with f.Prefix, continuing at the cursor f.After.
func (f *keySearch) findByName(ctx context.Context) error {
	after, isSubscribed := strings.CutPrefix(f.After, subscribedCursorPrefix)
	if !isSubscribed {
		var isStored bool
		after, isStored = strings.CutPrefix(f.After, storedCursorPrefix)
		if !isStored && f.After != "" {
			return errBadCursor
		}
		if more, err := f.findStored(ctx, after); more || err != nil {
			return err
		}
		after = ""
	}
	err := f.findSubscribed(ctx, after)
	slices.Sort(f.found)
	return err
}

// findStored adds keys from the store to the page, and reports whether the store has more.
func (f *keySearch) findStored(ctx context.Context, after string) (more bool, err error) {
	for {
		keys, next, err := f.hub.Keys(ctx, f.Prefix, after, f.Limit-len(f.found))
		if err != nil {
			return false, err
		}
		f.found = append(f.found, keys...)
		slices.Sort(f.found)
		f.found = slices.Compact(f.found)
		after = next
		if after == "" {
			return false, nil
		}
		if f.isFull() {
			f.next = storedCursorPrefix + after
			return true, nil
		}
	}
}

func (f *keySearch) isFull() bool { return len(f.found) >= f.Limit || time.Now().After(f.deadline) }

// findSubscribed adds keys to the page that have subscribers but do not exist in the store.
func (f *keySearch) findSubscribed(ctx context.Context, after string) error {
	for !f.isFull() {
		activity, err := f.askNodes(ctx, nodeKeyQuery{Prefix: f.Prefix, After: after, Limit: f.Limit})
		if err != nil {
			return err
		}
		activity = sumByKey(activity)
		isLast := len(activity) < f.Limit
		activity = activity[:min(len(activity), f.Limit)]
		names := make([]string, len(activity))
		for i := range activity {
			names[i] = activity[i].Key
		}
		infos, err := f.hub.Infos(ctx, names)
		if err != nil {
			return err
		}
		for i, key := range names {
			after = key
			if !infos[i].Exists {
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
	f.next = subscribedCursorPrefix + after
	return nil
}

// describe returns a row for each key that was found.
func (f *keySearch) describe(ctx context.Context) ([]KeyRow, error) {
	if len(f.found) == 0 {
		return nil, nil
	}
	infos, err := f.hub.Infos(ctx, f.found)
	if err != nil {
		return nil, err
	}
	activity, err := f.askNodes(ctx, nodeKeyQuery{Keys: f.found})
	if err != nil {
		return nil, err
	}
	known := make(map[string]keyActivity, len(f.found))
	for _, k := range sumByKey(activity) {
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
