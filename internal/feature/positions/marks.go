package positions

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
)

// A mark is one fact of a user's inbox. Items have no compare-and-swap, so each mark is an item of
// its own, and concurrent changes of different marks cannot undo each other:
//
//	set        name            version          value
//	inbox:KEY  OWNER r FIRSTID when it was set  1 if the message is read, and 0 if it is unread
//	inbox:KEY  OWNER a FIRSTID when it was set  1 if the message is archived
//	inbox:KEY  OWNER s 0       the value        the ID up to which messages are seen
//	inbox:KEY  OWNER m 0       when it was set  the ID at which the mute ends, or 0
//
// OWNER is the name of the read marker (items.go), and mark.until follows the value. Marks have
// their own set. They are always written with the read marker, so the user's list of keys leads to
// them.
type mark struct {
	value, version int64
	// Both times are in Unix milliseconds. No mark lasts beyond "until", when its message expires.
	expires, until int64
}

// A MarkKind says what a mark is about. It has the size of an ID, because a map hashes a markName
// faster if it has no padding.
type MarkKind int64

// The exported kinds are those of the marks on single messages.
const (
	ReadMark     MarkKind = 'r'
	ArchivedMark MarkKind = 'a'
	seenMark     MarkKind = 's'
	muteMark     MarkKind = 'm'
)

type markName struct {
	kind MarkKind
	id   int64 // the first ID of the message, or 0 if the mark concerns the whole key
}

const markNameBytes = store.MarkSuffixBytes

// concurrentMarkReads is the number of users whose marks one request reads at the same time.
const concurrentMarkReads = 8

func markSet(key string) string { return "inbox:" + key }

func (n markName) itemName(h message.Holder) string {
	owner, _ := ownerRange(h)
	return owner + string(n.appendTo(nil))
}

func (n markName) appendTo(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(append(dst, byte(n.kind)), uint64(n.id))
}

// parseMarkName decodes the first markNameBytes of b.
func parseMarkName(b []byte) markName {
	return markName{MarkKind(b[0]), int64(binary.BigEndian.Uint64(b[1:]))}
}

// Marks holds the marks of one user or token in one key. Its methods take first IDs.
type Marks map[markName]mark

// add decodes an item, which may be nil.
func (ms Marks) add(it *store.Item) {
	if it == nil || len(it.Name) < markNameBytes || len(it.Value) < 16 {
		return
	}
	name, number := it.Name[len(it.Name)-markNameBytes:], func(b []byte) int64 { return int64(binary.BigEndian.Uint64(b)) }
	ms[parseMarkName([]byte(name))] = mark{
		value: number(it.Value), version: it.Version, expires: it.ExpiresMilli(), until: number(it.Value[8:]),
	}
}

// items encodes the marks. They expire at the given time, unless their messages expire earlier.
func (ms Marks) items(at slot, expires time.Time) (items []store.Item) {
	for name, m := range ms {
		items = append(items, store.Item{
			Set: markSet(at.key), Name: name.itemName(at.holder), Version: m.version,
			Value:   binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(m.value)), uint64(m.until)),
			Expires: time.UnixMilli(min(expires.UnixMilli(), m.until)),
		})
	}
	return items
}

// filter returns the marks for which keep is true.
func (ms Marks) filter(keep func(markName, mark) bool) Marks {
	kept := Marks{}
	for name, m := range ms {
		if keep(name, m) {
			kept[name] = m
		}
	}
	return kept
}

// About returns the marks on the given messages, and those that concern the whole key.
func (ms Marks) About(ids map[int64]bool) Marks {
	return ms.filter(func(name markName, _ mark) bool { return name.id == 0 || ids[name.id] })
}

// IDs returns, sorted, the ID of each mark that is on a message.
func (ms Marks) IDs() (ids []int64) {
	for name := range ms {
		if name.id != 0 {
			ids = append(ids, name.id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Below returns the highest ID that is below all messages with the given mark.
func (ms Marks) Below(kind MarkKind, value int64) int64 {
	lowest := int64(math.MaxInt64)
	for name, m := range ms {
		if name.kind == kind && m.value == value {
			lowest = min(lowest, name.id)
		}
	}
	return lowest - 1
}

// Read returns the value of a message's own read mark, and when it was set. The time is zero if
// the message has no such mark, so that the read marker decides.
func (ms Marks) Read(id int64) (isRead bool, set time.Time) {
	if m, ok := ms[markName{ReadMark, id}]; ok {
		return m.value != 0, time.UnixMicro(m.version)
	}
	return false, time.Time{}
}

// MuteEnd returns the message ID at which the latest mute ends or has ended, or 0.
func (ms Marks) MuteEnd() int64 { return ms[markName{kind: muteMark}].value }

// Seen returns the ID up to which the messages are seen.
func (ms Marks) Seen() int64 { return ms[markName{kind: seenMark}].value }

// IsArchived reports whether a message is archived.
func (ms Marks) IsArchived(id int64) bool { return ms[markName{ArchivedMark, id}].value != 0 }

// loadMarks returns the marks that belong to a read marker. A device has none.
func (r *registry) loadMarks(ctx context.Context, at slot) (Marks, error) {
	if !at.holder.IsReadMarker() {
		return nil, nil
	}
	from, to := ownerRange(at.holder)
	items, err := r.cfg.Store.ListItems(ctx, markSet(at.key), from, to, 0)
	if err != nil {
		return nil, fmt.Errorf("read marks: %w", err)
	}
	marks := make(Marks, len(items))
	for i := range items {
		marks.add(&items[i])
	}
	return marks, nil
}

// VisitMarks calls visit with the index and the marks of each receipt, perhaps concurrently. That
// takes one read if the key has no marks. The marks of a thousand users can take hundreds of
// megabytes, so visit must keep only what it needs.
func (s *Service) VisitMarks(ctx context.Context, key string, receipts []Receipt, visit func(int, Marks) error) error {
	first, err := s.cfg.Store.ListItems(ctx, markSet(key), "", "", 1)
	if err != nil {
		return fmt.Errorf("read marks: %w", err)
	}
	return parallel.Each(len(receipts), concurrentMarkReads, func(i int) error {
		if len(first) == 0 {
			return visit(i, nil)
		}
		marks, err := s.registry.loadMarks(ctx, slot{key, receipts[i].Holder})
		if err != nil {
			return err
		}
		return visit(i, marks)
	})
}

// saveMarks writes marks, and renews their read marker, which must be registered.
func (r *registry) saveMarks(ctx context.Context, at slot, marker position, marks Marks) error {
	now := r.cfg.Now()
	marker.until = max(marker.until, marks.neededUntil())
	expires := max(now.Add(r.cfg.keepOfMarks(at.key)).UnixMilli(), marker.until)
	items := marks.items(at, time.UnixMilli(expires))
	if marks.IsMutedForEver() && at.holder.User != "" && r.cfg.isInbox(at.key) {
		items = withLastingMute(items, at, now)
	}
	for i := range items {
		r.cfg.Quota.Charge(at.payer(), quota.Item(quota.Positions, at.key, &items[i]))
	}
	return r.cfg.Store.PutItems(ctx, append(r.appendItems(nil, at, marker, now), items...))
}

// freshUntil returns a time in Unix milliseconds. A mark that lasts until that time needs no
// renewal.
func (r *registry) freshUntil() int64 {
	keep := r.cfg.keep()
	return r.cfg.Now().Add(keep - keep/16).UnixMilli()
}

// staleMarks returns the marks that are due for renewal.
func (r *registry) staleMarks(marks Marks) Marks {
	fresh := r.freshUntil()
	return marks.filter(func(_ markName, m mark) bool { return m.expires < min(fresh, m.until) })
}

// renewMarks writes the stale marks again. It ignores errors, so that a full store can be read.
func (r *registry) renewMarks(ctx context.Context, at slot, marker position, marks Marks) {
	if stale := r.staleMarks(marks); len(stale) > 0 {
		_ = r.saveMarks(ctx, at, marker, stale)
	}
}

// clearMarks makes the messages up to id read, in "all" and in the store, after the read marker has
// reached id. It returns the marks that said unread. These marks are overwritten, and only the next
// call deletes them, because a concurrent renewal would restore a deleted mark.
func (r *registry) clearMarks(ctx context.Context, at slot, all Marks, id int64) (wereUnread Marks, err error) {
	covered := func(value int64) Marks {
		return all.filter(func(name markName, m mark) bool { return name.kind == ReadMark && name.id <= id && m.value == value })
	}
	wereUnread = covered(0)
	if err := r.dropMarks(ctx, at, all, covered(1)); err != nil || len(wereUnread) == 0 {
		return nil, err
	}
	now := r.cfg.Now()
	for name, m := range wereUnread {
		m.value, m.version = 1, max(now.UnixMicro(), m.version+1)
		all[name], wereUnread[name] = m, m
	}
	return wereUnread, r.cfg.Store.PutItems(ctx, wereUnread.items(at, now.Add(r.cfg.keepOfMarks(at.key))))
}

// dropMarks deletes the given marks from "all", and from the store unless they have changed there.
func (r *registry) dropMarks(ctx context.Context, at slot, all, dropped Marks) error {
	if len(dropped) == 0 {
		return nil
	}
	for name := range dropped {
		delete(all, name)
	}
	return r.cfg.Store.DeleteItems(ctx, dropped.items(at, time.Time{}))
}

// forgetMarks deletes the marks of user in key, or all those in key if user is empty.
// Marks are deleted before their read marker. So while that marker exists, an earlier deletion may
// not have reached the store's replicas.
func (r *registry) forgetMarks(ctx context.Context, key, user string, hasMarker bool) (err error) {
	remove := func() (int, error) { return r.deleteMarks(ctx, key, user) }
	if hasMarker {
		_, err = store.RemoveDurably(ctx, r.cfg.Store, markSet(key), remove)
	} else {
		_, err = remove()
	}
	return err
}

func (r *registry) deleteMarks(ctx context.Context, key, user string) (deleted int, err error) {
	from, to := "", ""
	if user != "" {
		from, to = ownerRange(message.Holder{User: user})
	}
	for {
		items, err := r.cfg.Store.ListItems(ctx, markSet(key), from, to, batchSize)
		if err != nil || len(items) == 0 {
			return deleted, err
		}
		for i := range items {
			items[i].Version = store.AnyVersion
		}
		if err := r.cfg.Store.DeleteItems(ctx, items); err != nil {
			return deleted, err
		}
		deleted, from = deleted+len(items), store.NameAfter(items[len(items)-1].Name)
	}
}
