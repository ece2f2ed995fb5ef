package receipts

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// maxMarks is the maximum number of marks that a user has on the messages of one key. Concurrent
// requests can exceed it, but not the user's share of the store.
const maxMarks = 2000

// ErrTooManyMarks means that a change was refused because of maxMarks.
var ErrTooManyMarks = fmt.Errorf("a user can have %d marks in a key; mark all messages as read, or unarchive some", maxMarks)

// Change changes the inbox of the read marker h, and returns when the change is durable. It ignores
// messages that are not stored. c must have passed its method Check. The error may match
// ErrTooManyMarks, ErrNoRoom, message.ErrNotIssued or message.ErrOldNodes. After any other error, a
// part of the change may have been made, and the caller should repeat it.
func (s *Service) Change(ctx context.Context, g grant.Grant, h message.Holder, c Change) (InboxState, error) {
	if err := peers.RequireInbox(s.cfg.Nodes); err != nil {
		return InboxState{}, err
	}
	changed, err := grant.Use(g, grant.Subscribe, func(key string) (Marks, error) { return s.marksFor(ctx, key, c) })
	if err == nil && len(changed) > 0 {
		err = s.setMarks(ctx, g, h, changed)
	}
	if err != nil {
		return InboxState{}, err
	}
	// Read the marks again, so that the last of several concurrent changes reports them all.
	receipt, err := s.Status(ctx, g, h)
	if err == nil && len(changed) > 0 {
		s.announce(ctx, g.Key(), &receipt, notice{c.Client, c.Mark, changed})
	}
	return receipt.inboxState(s.cfg.Now()), err
}

// marksFor returns the marks that c sets.
func (s *Service) marksFor(ctx context.Context, key string, c Change) (Marks, error) {
	marks, now := Marks{}, s.cfg.Now()
	if c.Seen != nil {
		id, err := s.checkID(ctx, key, int64(*c.Seen))
		if err != nil {
			return nil, err
		}
		marks[markName{kind: seenMark}] = mark{value: id, version: id, until: store.NeverMilli}
	}
	if c.Mute != nil {
		mute := mark{version: now.UnixMicro(), until: store.NeverMilli}
		if end := time.UnixMilli(int64(*c.Mute)); end.After(now) {
			mute.value = message.IDAt(end)
		}
		marks[markName{kind: muteMark}] = mute
	}
	ids := sortIDs(c.IDs)
	if len(ids) == 0 {
		return marks, nil
	}
	kind, value := c.flag()
	sc := s.counter.newScanner(key, fullCount, func(m *message.Message) bool {
		if hasID(ids, m) {
			// Round up, so that the mark does not expire before its message.
			marks[markName{kind, m.FirstID()}] = mark{value: value, version: now.UnixMicro(), until: m.Expires.UnixMilli() + 1}
		}
		return true
	})
	if err := sc.scan(ctx, ids[0]-1, math.MaxInt64); err != nil {
		return nil, err
	}
	return marks, sc.finishWith(ctx, ids)
}

// setMarks writes the changed marks, and registers the read marker if it is new.
func (s *Service) setMarks(ctx context.Context, g grant.Grant, h message.Holder, changed Marks) error {
	at := slot{g.Key(), h}
	defer s.Hold(at.key, h.User)()
	stored, err := s.registry.loadMarks(ctx, at)
	if err != nil {
		return err
	}
	for name, m := range changed {
		if name.kind != seenMark { // The node that has written the stored mark may have a faster clock.
			m.version = max(m.version, stored[name].version+1)
			changed[name] = m
		}
	}
	if err := s.makeRoom(ctx, at, stored, changed); err != nil {
		return err
	}
	marker, owned, err := s.loadJoining(ctx, g, h)
	if _, isStored := owned[h]; err == nil && !isStored {
		err = s.registry.register(ctx, at, marker, len(owned) == 0)
	}
	if err = cmp.Or(err, g.Check(grant.Subscribe)); err != nil {
		return err
	}
	return s.registry.saveMarks(ctx, at, marker, changed)
}

// makeRoom returns an error unless the limits allow the changed marks in addition to the stored
// ones. A stored mark can always be changed.
func (s *Service) makeRoom(ctx context.Context, at slot, stored, changed Marks) error {
	added := changed.filter(func(name markName, _ mark) bool { return stored[name] == mark{} })
	if len(added) == 0 {
		return nil
	}
	if err := s.cfg.Quota.Check(at.payer(), quota.Positions); err != nil {
		return fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	needed := len(added.ids())
	excess := len(stored.ids()) + needed - maxMarks
	if needed == 0 || excess <= 0 {
		return nil
	}
	useless, err := s.uselessMarks(ctx, at, stored.filter(func(name markName, _ mark) bool { return name.id != 0 && changed[name] == mark{} }))
	if err != nil {
		return err
	}
	if len(useless) < excess {
		return ErrTooManyMarks
	}
	return s.registry.dropMarks(ctx, at, stored, useless)
}

// uselessMarks returns the marks whose messages are missing, or would look the same without them.
func (s *Service) uselessMarks(ctx context.Context, at slot, marks Marks) (Marks, error) {
	marker, _, err := s.load(ctx, at)
	if err != nil {
		return nil, err
	}
	unmarked, isRead := newReceipt(at.holder, marker, nil), map[int64]bool{}
	sc := s.counter.newScanner(at.key, fullCount, func(m *message.Message) bool {
		isRead[m.FirstID()] = unmarked.flagsOf(m).IsRead
		return true
	})
	if err := sc.scan(ctx, 0, math.MaxInt64); err != nil {
		return nil, err
	}
	sc.emitEditsAfter(0)
	info, err := s.cfg.Store.Info(ctx, at.key)
	return marks.filter(func(name markName, m mark) bool {
		isReadByDefault, exists := isRead[name.id]
		if !exists && (name.id > sc.cutAt || name.id < info.First) {
			return true
		}
		return name.kind == archivedMark && m.value == 0 || name.kind == readMark && exists && isReadByDefault == (m.value != 0)
	}), err
}

// A notice describes a change for the user's other connections.
type notice struct {
	client  string // the ID of the connection that has made the change, or empty
	mark    string // as in Change
	changed Marks
}

// announce sends the notice "read" with the counts of r. It sends several if there are many IDs.
func (s *Service) announce(ctx context.Context, key string, r *Receipt, n notice) {
	if r.User == "" || !r.IsReadMarker() {
		return
	}
	marker := message.ReadMarker{Key: key, User: r.User, ID: r.Acknowledged, Unread: r.Unread, Client: n.client}
	if len(r.Marks) == 0 && len(n.changed) == 0 {
		s.markers.announce(ctx, marker)
		return
	}
	parts := [][]int64{nil}
	if ids := n.changed.ids(); len(ids) > 0 {
		parts = slices.Collect(slices.Chunk(ids, maxInboxMessages))
	}
	for _, part := range parts {
		members := struct {
			bellJSON
			Mark string   `json:"mark,omitempty"`
			IDs  []string `json:"ids,omitempty"`
		}{bellJSON: r.inboxState(s.cfg.Now()).bellJSON}
		for _, id := range part {
			members.Mark, members.IDs = n.mark, append(members.IDs, message.FormatID(id))
		}
		object, _ := json.Marshal(members) // The year of a mute has four digits, so this cannot fail.
		marker.Inbox = "," + string(object[1:len(object)-1])
		s.markers.announce(ctx, marker)
	}
}
