package positions

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store/timed"
)

// dismissalsPerRead is the number of users whose marks for a message are read together.
const dismissalsPerRead = 256

// A Dismissal says which wake-ups the marks of a user or token prevent. It ignores positions.
type Dismissal struct {
	IsDismissed bool  // the message is muted, seen, or marked as read or archived
	Through     int64 // all messages up to this ID are muted or seen
}

// Dismisses reports whether the marks prevent the wake-up for a message.
func (ms Marks) Dismisses(id int64) bool {
	isRead, _ := ms.Read(id)
	return isRead || ms.IsArchived(id) || id <= max(ms.Seen(), ms.MuteEnd())
}

// Dismissals returns the Dismissal of m for each of the users or tokens, in order. It limits the
// time of each call of the store itself.
func (s *Service) Dismissals(ctx context.Context, m *message.Message, owners []message.Holder) ([]Dismissal, error) {
	items, set, id := timed.Items(s.cfg.Store, s.cfg.StoreTimeout), markSet(m.Key), m.FirstID()
	if len(owners) > 1 {
		if first, err := items.ListItems(ctx, set, "", "", 1); err != nil || len(first) == 0 {
			return make([]Dismissal, len(owners)), err
		}
	}
	var all []Dismissal
	wanted := []markName{{kind: muteMark}, {kind: seenMark}, {ReadMark, id}, {ArchivedMark, id}}
	for part := range slices.Chunk(owners, dismissalsPerRead) {
		var names []string
		for _, owner := range part {
			for _, name := range wanted {
				names = append(names, name.itemName(owner))
			}
		}
		found, err := items.GetItems(ctx, set, names)
		if err != nil {
			return nil, fmt.Errorf("read marks: %w", err)
		}
		var inUse []message.Holder
		for i, owner := range part {
			marks := Marks{}
			for _, it := range found[i*len(wanted):][:len(wanted)] {
				marks.add(it)
			}
			all = append(all, Dismissal{marks.Dismisses(id), max(marks.Seen(), marks.MuteEnd())})
			if s.registry.staleMarks(marks).MuteEnd() >= id {
				inUse = append(inUse, owner)
			}
		}
		s.renewMutes(ctx, m.Key, inUse)
	}
	return all, nil
}

// renewMutes keeps mutes from expiring while they prevent wake-ups, even if their users never look
// at the key again. It ignores errors, because the next wake-up tries again.
func (s *Service) renewMutes(ctx context.Context, key string, owners []message.Holder) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	_ = parallel.Each(len(owners), maxStoreCalls, func(i int) error {
		h := slot{key, owners[i]}.owner()
		_, err := s.Load(ctx, grant.OnBehalfOf(h.User, key, s.cfg.Removals), h)
		return err
	})
}
