package wake

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/events"
	"gopush/internal/message"
	"gopush/internal/receipts"
)

// A decision says whom to wake for the due deadlines of one key. In it, the user "" stands for the
// clients without a user, and for the backend if the key has no user that could be woken.
type decision struct {
	wakeUps []*wakeUp
	missing []dueDeadline // the deadlines whose messages were not found

	// reached has, for each user, the ID up to which the user has acknowledged or has been woken.
	reached     map[string]int64
	named       []string        // two users of the key other than "", or all if there are fewer
	subscribers map[string]bool // the users that the notifier can reach
	earlier     []Record
}

// A wakeUp is a Record with what is needed to act on it.
type wakeUp struct {
	Record
	isRepeat    bool // the record is already stored
	details     details
	expires     time.Time // of the message
	subscribers []string  // the users of the record that the notifier can reach
}

// decide fills d. The deadlines belong to one key, and are sorted by ID.
func (d *decision) decide(ctx context.Context, s *Service, deadlines []dueDeadline, positions []receipts.UserPosition) error {
	key, highest := deadlines[0].Key, deadlines[len(deadlines)-1].ID
	if err := d.load(ctx, s, deadlines[0].Deadline, positions); err != nil {
		return err
	}
	var behind []string // the users that some of the deadlines may concern
	for user, id := range d.reached {
		if id < highest && user != "" {
			behind = append(behind, user)
		}
	}
	slices.Sort(behind)
	for _, due := range deadlines {
		if err := d.decideOne(ctx, s, due, behind); err != nil {
			return fmt.Errorf("read a message of %q: %w", key, err)
		}
		behind = slices.DeleteFunc(behind, func(user string) bool { return d.reached[user] >= highest })
	}
	d.reached, d.subscribers, d.earlier = nil, nil, nil // A page keeps many decisions.
	return nil
}

// load reads the users of a key, and the wake-ups that may cover its first due message.
func (d *decision) load(ctx context.Context, s *Service, first message.Deadline, positions []receipts.UserPosition) (err error) {
	d.reached = make(map[string]int64, len(positions))
	for _, p := range positions {
		d.addUser(p.User, p.ID)
	}
	if s.notifier != nil {
		users, err := s.notifier.Users(ctx, first.Key)
		if err != nil {
			return fmt.Errorf("read the subscriptions of %q: %w", first.Key, err)
		}
		d.subscribers = make(map[string]bool, len(users))
		for _, user := range users {
			d.subscribers[user] = true
			d.addUser(user, 0)
		}
	}
	if d.earlier, err = s.listRecords(ctx, first.Key, first.ID, maxEarlierRecords); err != nil {
		return fmt.Errorf("read the wake-ups of %q: %w", first.Key, err)
	}
	for i := range d.earlier {
		d.cover(&d.earlier[i])
	}
	return nil
}

// maxEarlierRecords limits the records that are read for a decision. If a key has more, a user may
// be woken more often than necessary.
const maxEarlierRecords = 4096

func (d *decision) addUser(user string, position int64) {
	if _, isKnown := d.reached[user]; isKnown {
		return
	}
	if d.reached[user] = position; user != "" && len(d.named) < 2 {
		d.named = append(d.named, user)
	}
}

// cover notes that the users of r need no further wake-up for the messages that r covers.
func (d *decision) cover(r *Record) {
	for _, user := range r.Users {
		d.reached[user] = max(d.reached[user], r.Last)
	}
}

// decideOne adds the wake-ups for one message. The sorted list "behind" has all named users that
// may need one.
func (d *decision) decideOne(ctx context.Context, s *Service, due dueDeadline, behind []string) error {
	repeats, users := d.recordsOf(due.ID), d.usersBefore(due.ID, behind)
	if len(users) == 0 && len(repeats) == 0 {
		return nil
	}
	m, last, err := s.readMessage(ctx, due.Deadline)
	if err != nil {
		return err
	}
	for _, r := range repeats {
		// The record covers later messages, so it counts even if its message was deleted since.
		d.add(r, cmp.Or(m, &message.Message{Expires: r.Time.Add(Retention)}), true)
	}
	if m == nil {
		d.missing = append(d.missing, due)
		return nil
	}
	sender := senderOf(m)
	hasUsers := slices.ContainsFunc(d.named, func(user string) bool { return user != sender })
	parts := splitUsers(slices.DeleteFunc(users, func(user string) bool {
		if user == "" {
			return hasUsers && !d.subscribers[""]
		}
		return user == sender
	}))
	for _, part := range parts {
		r := Record{Key: due.Key, Message: m.ID, Last: last, Time: s.cfg.Now(), Users: part, bound: coverBound(due.Deadline)}
		if len(parts) > 1 || len(repeats) > 0 {
			r.part = events.NewID(part...)
		}
		if isForBackend := !hasUsers || part[len(part)-1] != ""; isForBackend && s.cfg.AppendEvents != nil {
			r.EventID = events.NewID(eventType, r.Key, message.FormatID(r.Message), r.part)
		}
		d.cover(&r)
		d.add(r, m, false)
	}
	return nil
}

// recordsOf returns the stored records of a message. They exist if an earlier attempt to handle its
// deadline has failed.
func (d *decision) recordsOf(id int64) (records []Record) {
	for _, r := range d.earlier {
		if r.Message == id {
			records = append(records, r)
		}
	}
	return records
}

// usersBefore returns the sorted users that have not reached a message, including its sender.
func (d *decision) usersBefore(id int64, behind []string) (users []string) {
	if d.reached[""] < id && (len(d.named) < 2 || d.subscribers[""]) {
		users = append(users, "")
	}
	for _, user := range behind {
		if d.reached[user] < id {
			users = append(users, user)
		}
	}
	return users
}

func (d *decision) add(r Record, m *message.Message, isRepeat bool) {
	w := &wakeUp{Record: r, isRepeat: isRepeat, details: describe(m), expires: m.Expires}
	for _, user := range r.Users {
		if d.subscribers[user] {
			w.subscribers = append(w.subscribers, user)
		}
	}
	d.wakeUps = append(d.wakeUps, w)
}

func senderOf(m *message.Message) string {
	if m.Meta == nil || m.Meta.Sender == nil {
		return ""
	}
	return m.Meta.Sender.User
}

// coverBound returns the highest message ID that a wake-up for d may cover. It does not depend on
// when the deadline is handled, so all leaders agree on it.
func coverBound(d message.Deadline) int64 { return d.ID + int64(d.Delay/message.IDTick) }

// readMessage returns the message of a deadline, or nil if it is not stored. It also returns the ID
// of the last message that a wake-up for it covers.
func (s *Service) readMessage(ctx context.Context, d message.Deadline) (m *message.Message, last int64, err error) {
	found, err := s.cfg.Store.Range(ctx, d.Key, d.ID, coverBound(d), false, 2, 0)
	if err != nil || len(found) == 0 || found[0].ID != d.ID {
		return nil, 0, err
	}
	if len(found) == 1 {
		return &found[0], d.ID, nil
	}
	newest, err := s.cfg.Store.Range(ctx, d.Key, d.ID, coverBound(d), true, 1, 0)
	if err != nil || len(newest) == 0 {
		return nil, 0, err
	}
	return &found[0], newest[0].ID, nil
}

// A record ends with the user that takes it to one of these limits. An event then usually stays
// below the 100 kB that web frameworks often accept by default, and always below events.MaxBytes.
const (
	maxRecordUsers = 1000
	maxRecordBytes = 32 << 10
)

// splitUsers divides users among as few records as possible.
func splitUsers(users []string) (parts [][]string) {
	for len(users) > 0 {
		n := 0
		for size := 0; n < min(len(users), maxRecordUsers) && size < maxRecordBytes; n++ {
			size += len(users[n])
		}
		parts, users = append(parts, users[:n:n]), users[n:]
	}
	return parts
}
