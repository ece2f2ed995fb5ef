package wake

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"slices"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/store"
)

// handleLargeKey wakes the members of a key page by page, so that the first notifications leave at
// once. If it is repeated, the records of the finished pages keep their users from being woken
// twice.
func (s *Service) handleLargeKey(ctx context.Context, k *dueKey) error {
	w := &largeWakeUp{Service: s, key: k, index: recordIndex{seed: maphash.MakeSeed()}}
	if err := w.resume(ctx); err != nil {
		return err
	}
	return s.cfg.Audience.Walk(ctx, k.name, func(p audience.Page) error {
		d := s.newDecision(k, p, w.named)
		d.earlier, w.named = w.index.recordsOf(d.reached), d.named
		return w.apply(ctx, d)
	})
}

// A largeWakeUp holds what the pages of a large key have in common.
type largeWakeUp struct {
	*Service
	key   *dueKey
	index recordIndex
	named []string // see decision
	woken int
}

// resumePage is the number of records that resume reads at once.
const resumePage = 64

// resume indexes all earlier records, however many there are, and repeats their wake-ups.
func (w *largeWakeUp) resume(ctx context.Context) error {
	span := recordSpan(w.key.name, w.key.deadlines[0].ID, resumePage)
	for {
		items, err := w.cfg.Store.ListItems(ctx, span.Set, span.From, span.To, span.Limit)
		if err != nil {
			return fmt.Errorf("read earlier wake-ups: %w", err)
		}
		for _, r := range decodeRecords(w.key.name, items) {
			w.index.add(r)
			if err := w.repeat(ctx, r); err != nil {
				return err
			}
		}
		if len(items) < span.Limit {
			slices.SortFunc(w.index.users, compareUsers)
			return nil
		}
		span.From = store.NameAfter(items[len(items)-1].Name)
	}
}

// repeat repeats the wake-up of r if r belongs to one of the due deadlines. It does not use the
// pages of members, because their boundaries may have moved since r was stored, and the event must
// name all users of r.
func (w *largeWakeUp) repeat(ctx context.Context, r Record) error {
	if !slices.ContainsFunc(w.key.deadlines, func(d dueDeadline) bool { return d.ID == r.deadlineID() }) {
		return nil
	}
	p, err := w.cfg.Audience.Find(ctx, r.Key, r.Users)
	if err != nil {
		return err
	}
	p.IsPartial = true
	for user := range p.Members {
		// Prevent new wake-ups here. handleLargeKey decides on them when it walks the members.
		p.Members[user] = math.MaxInt64
	}
	d := w.newDecision(w.key, p, nil)
	d.repeats = []Record{r}
	return w.apply(ctx, d)
}

func (w *largeWakeUp) apply(ctx context.Context, d *decision) error {
	if !w.cfg.Nodes.Leads(events.Key) {
		return errNotLeader
	}
	d.reads, d.woken = w.newReads(), w.woken
	if err := d.decide(ctx); err != nil {
		return err
	}
	w.woken, w.key.missing = d.woken, sortDeadlines(w.key.missing)
	if err := w.saveWakeUps(ctx, []*decision{d}); err != nil {
		return err
	}
	return w.notify(ctx, []*decision{d})
}

// A recordIndex finds the records of a user. It keeps only hashes of the users, because an
// announcement can have many millions.
type recordIndex struct {
	seed    maphash.Seed
	records []Record       // without their users
	users   []recordedUser // must be sorted before recordsOf is called
}

type recordedUser struct {
	hash   uint64
	record int // an index into recordIndex.records
}

func compareUsers(a, b recordedUser) int { return cmp.Compare(a.hash, b.hash) }

func (x *recordIndex) add(r Record) {
	for _, user := range r.Users {
		x.users = append(x.users, recordedUser{maphash.String(x.seed, user), len(x.records)})
	}
	r.Users = nil
	x.records = append(x.records, r)
}

// recordsOf returns the records that name any of the given members or the user "". All other users
// are left out of the returned records.
func (x *recordIndex) recordsOf(members map[string]int64) (records []Record) {
	usersOf := map[int][]string{}
	for _, user := range slices.AppendSeq([]string{""}, maps.Keys(members)) {
		wanted := recordedUser{hash: maphash.String(x.seed, user)}
		i, _ := slices.BinarySearchFunc(x.users, wanted, compareUsers)
		for ; i < len(x.users) && compareUsers(x.users[i], wanted) == 0; i++ {
			record := x.users[i].record
			usersOf[record] = append(usersOf[record], user)
		}
	}
	for i, users := range usersOf {
		r := x.records[i]
		r.Users = users
		records = append(records, r)
	}
	return records
}
