package wake

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/audience"
)

// handleLargeKey wakes the members of a key page by page, so that the first notifications leave at
// once. If it is repeated, the records of the finished pages keep their users from being woken
// twice.
func (s *Service) handleLargeKey(ctx context.Context, k *dueKey) error {
	records, err := s.listRecords(ctx, k.name, k.deadlines[0].ID, maxEarlierRecords)
	if err != nil {
		return fmt.Errorf("read earlier wake-ups: %w", err)
	}
	w := &largeWakeUp{Service: s, key: k, index: newRecordIndex(records)}
	for _, r := range records {
		if err := w.repeat(ctx, r); err != nil {
			return err
		}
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

// A recordIndex finds the records of a user. It is sorted by user.
type recordIndex []recordedUser

type recordedUser struct {
	user   *string
	record *Record
}

func newRecordIndex(records []Record) (x recordIndex) {
	for i := range records {
		for n := range records[i].Users {
			x = append(x, recordedUser{&records[i].Users[n], &records[i]})
		}
	}
	slices.SortFunc(x, func(a, b recordedUser) int { return cmp.Compare(*a.user, *b.user) })
	return x
}

// recordsOf returns the records that name any of the given members or the user "". All other users
// are left out of the returned records.
func (x recordIndex) recordsOf(members map[string]int64) (records []Record) {
	usersOf := map[*Record][]string{}
	for _, user := range slices.AppendSeq([]string{""}, maps.Keys(members)) {
		i, _ := slices.BinarySearchFunc(x, user, func(e recordedUser, user string) int { return cmp.Compare(*e.user, user) })
		for ; i < len(x) && *x[i].user == user; i++ {
			usersOf[x[i].record] = append(usersOf[x[i].record], user)
		}
	}
	for r, users := range usersOf {
		records = append(records, Record{Message: r.Message, Last: r.Last, Users: users, InboxRecord: r.InboxRecord, bound: r.bound})
	}
	return records
}
