package positions

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
)

// dismissalsPerRead is the number of users whose marks for a message are read together.
const dismissalsPerRead = 256

// A Dismissal says which wake-ups the marks of a user or token prevent. It ignores positions.
type Dismissal struct {
	IsDismissed bool  // the message is muted, seen, or marked as read or archived
	Through     int64 // all messages up to this ID are muted or seen
	MuteEnd     int64 // all messages up to this ID are muted
}

// Dismisses reports whether the marks prevent the wake-up for a message.
func (ms Marks) Dismisses(id int64) bool {
	isRead, _ := ms.Read(id)
	return isRead || ms.IsArchived(id) || id <= max(ms.Seen(), ms.MuteEnd())
}

// A DismissalQuery asks whether users or tokens have dismissed a message.
type DismissalQuery struct {
	Key     string
	FirstID int64 // see message.Message.FirstID
	Owners  []message.Holder
}

// A wantedDismissal names a user or token whose marks on one message must be read, and the place
// for the result.
type wantedDismissal struct {
	slot
	id     int64
	result *Dismissal
}

// Dismissals returns a Dismissal for each owner of each query, in order. It limits the time of each
// call of the store itself.
func (s *Service) Dismissals(ctx context.Context, queries []DismissalQuery) ([][]Dismissal, error) {
	var probes []store.Span
	probeOf := map[string]int{}
	for _, q := range queries {
		if _, isKnown := probeOf[q.Key]; !isKnown {
			probeOf[q.Key] = len(probes)
			probes = append(probes, store.Span{Set: markSet(q.Key), Limit: 1})
		}
	}
	firstMarks, err := s.pageItems().ReadItems(ctx, probes)
	if err != nil {
		return nil, fmt.Errorf("read marks: %w", err)
	}
	all := make([][]Dismissal, len(queries))
	var wanted []wantedDismissal
	for i, q := range queries {
		all[i] = make([]Dismissal, len(q.Owners))
		if len(firstMarks[probeOf[q.Key]]) == 0 {
			continue
		}
		for n, owner := range q.Owners {
			wanted = append(wanted, wantedDismissal{slot{q.Key, owner}, q.FirstID, &all[i][n]})
		}
	}
	for part := range slices.Chunk(wanted, dismissalsPerRead) {
		if err := s.readDismissals(ctx, part); err != nil {
			return nil, fmt.Errorf("read marks: %w", err)
		}
	}
	return all, nil
}

func (s *Service) readDismissals(ctx context.Context, wanted []wantedDismissal) error {
	const kinds = 4
	var names []store.ItemName
	for _, w := range wanted {
		for _, name := range [kinds]markName{{kind: muteMark}, {kind: seenMark}, {ReadMark, w.id}, {ArchivedMark, w.id}} {
			names = append(names, store.ItemName{Set: markSet(w.key), Name: name.itemName(w.holder)})
		}
	}
	found, err := store.LookUp(ctx, s.pageItems(), names)
	if err != nil {
		return err
	}
	var inUse []slot
	for i, w := range wanted {
		marks := Marks{}
		for _, it := range found[i*kinds:][:kinds] {
			marks.add(it)
		}
		*w.result = Dismissal{marks.Dismisses(w.id), max(marks.Seen(), marks.MuteEnd()), marks.MuteEnd()}
		if s.registry.staleMarks(marks).MuteEnd() >= w.id {
			inUse = append(inUse, w.slot)
		}
	}
	s.renewMutes(ctx, inUse)
	return nil
}

// renewMutes keeps mutes from expiring while they prevent wake-ups, even if their users never look
// at the key again. It ignores errors, because the next wake-up tries again.
func (s *Service) renewMutes(ctx context.Context, owners []slot) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	_ = parallel.Each(len(owners), maxStoreCalls, func(i int) error {
		h := owners[i].owner()
		_, err := s.Load(ctx, grant.OnBehalfOf(h.User, owners[i].key, s.cfg.Removals), h)
		return err
	})
}
