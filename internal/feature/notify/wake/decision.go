package wake

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
)

// A decision says which users to wake for the due deadlines of one key. The empty user ID stands
// for the clients without a user. It is also used if the key has no user that could be woken, so
// that the backend still gets an event.
type decision struct {
	wakeUps []*wakeUp
	missing []dueDeadline // the deadlines whose messages were not found

	// reached maps each user to the highest message ID for which that user needs no wake-up,
	// because the user has acknowledged the message or has already been woken for it.
	reached map[string]int64
	// up to two non-empty user IDs of the key; enough to tell whether it has a user besides the
	// sender
	named       []string
	subscribers map[string]bool // the result of Notifier.Users
	earlier     []Record
	// banned has the banned users among the users of the key and its owners. The owners are the users
	// for whom the key is reserved.
	banned, owners []string
}

// A wakeUp is a Record together with the data that its event and its notifications need.
type wakeUp struct {
	Record
	isRepeat bool // the record is already stored
	details  details
	expires  time.Time // when the message expires
	shown    int64     // the ID of the message in details, which may have replaced Record.Message
	notified []string  // the users of the record that the notifier may reach
}

// decide determines the wake-ups for the given deadlines, and stores them in d. The deadlines must
// belong to one key and be sorted by message ID.
func (d *decision) decide(ctx context.Context, s *Service, deadlines []dueDeadline, users []positions.UserPosition) error {
	key, highest := deadlines[0].Key, deadlines[len(deadlines)-1].ID
	if err := d.load(ctx, s, deadlines[0].Deadline, users); err != nil {
		return err
	}
	var behind []string // the users who have not reached the last deadline's message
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
	// Free the memory, because many decisions are kept at once.
	d.reached, d.subscribers, d.earlier, d.banned = nil, nil, nil, nil
	return nil
}

// load reads the users of a key, and the stored wake-up records that may cover the message of the
// key's first due deadline or a later message.
func (d *decision) load(ctx context.Context, s *Service, first message.Deadline, users []positions.UserPosition) (err error) {
	d.reached = make(map[string]int64, len(users))
	for _, p := range users {
		d.addUser(p.User, p.ID)
	}
	if s.hasNotifier() {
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
	if err := d.dropBanned(ctx, s, first.Key); err != nil {
		return err
	}
	if d.earlier, err = s.listRecords(ctx, first.Key, first.ID, maxEarlierRecords); err != nil {
		return fmt.Errorf("read the wake-ups of %q: %w", first.Key, err)
	}
	for i := range d.earlier {
		d.cover(&d.earlier[i])
	}
	return nil
}

// dropBanned removes the banned users from d. They stay in d.named, so that the backend gets no
// event without users in their place.
func (d *decision) dropBanned(ctx context.Context, s *Service, key string) (err error) {
	if s.cfg.Banned == nil {
		return nil
	}
	if s.cfg.ReservedFor != nil {
		d.owners = s.cfg.ReservedFor(key)
	}
	if d.banned, err = s.cfg.Banned(ctx, slices.AppendSeq(slices.Clone(d.owners), maps.Keys(d.reached))); err != nil {
		return err
	}
	for _, user := range d.banned {
		delete(d.reached, user)
		delete(d.subscribers, user)
	}
	return nil
}

// isOnlyForBanned reports whether the key is reserved for users who are all banned, apart from the
// sender. A backend takes an event without users as a wake-up for these users.
func (d *decision) isOnlyForBanned(sender string) bool {
	others := slices.DeleteFunc(slices.Clone(d.owners), func(user string) bool { return user == sender })
	return len(others) > 0 && !slices.ContainsFunc(others, func(user string) bool { return !slices.Contains(d.banned, user) })
}

// isMember reports whether user can still be woken in the key.
func (d *decision) isMember(user string) bool {
	_, isKnown := d.reached[user]
	return isKnown || user == ""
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
		if d.isMember(user) {
			d.reached[user] = max(d.reached[user], r.Last)
		}
	}
}

// decideOne adds the wake-ups for the message of one deadline to d. The sorted list "behind" has
// all non-empty user IDs that may need a wake-up.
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
		// Repeat the stored wake-up even if its message has been deleted since, because the wake-up
		// also covers later messages.
		d.add(r, cmp.Or(m, &message.Message{Expires: r.Time.Add(Retention)}), true)
	}
	if m == nil {
		d.missing = append(d.missing, due)
		return nil
	}
	if users, err = d.dropDismissed(ctx, s, m, users); err != nil {
		return err
	}
	sender := senderOf(m)
	hasUsers := d.isOnlyForBanned(sender) || slices.ContainsFunc(d.named, func(user string) bool { return user != sender })
	parts := splitUsers(slices.DeleteFunc(users, func(user string) bool {
		if user == "" {
			return hasUsers && !d.subscribers[""]
		}
		return user == sender
	}))
	for _, part := range parts {
		r := Record{Key: due.Key, Message: due.ID, Last: last, Time: s.cfg.Now(), Users: part, bound: coverBound(due.Deadline)}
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

// dropDismissed returns the users without those who have muted the key, or have seen or marked m.
func (d *decision) dropDismissed(ctx context.Context, s *Service, m *message.Message, users []string) (rest []string, _ error) {
	var owners []message.Holder
	for _, user := range users {
		if user == "" {
			rest = append(rest, user)
		} else {
			owners = append(owners, message.Holder{User: user})
		}
	}
	if s.cfg.Dismissals == nil || len(owners) == 0 {
		return users, nil
	}
	found, err := s.cfg.Dismissals(ctx, m, owners)
	for i, dismissal := range found {
		user := owners[i].User
		if d.reached[user] = max(d.reached[user], dismissal.Through); !dismissal.IsDismissed {
			rest = append(rest, user)
		}
	}
	return rest, err
}

// recordsOf returns the stored records of a message, without the users who have been removed or
// banned since. They exist if an earlier attempt to handle its deadline has failed.
func (d *decision) recordsOf(id int64) (records []Record) {
	for _, r := range d.earlier {
		if r.Message != id {
			continue
		}
		members := slices.DeleteFunc(slices.Clone(r.Users), func(user string) bool { return !d.isMember(user) })
		if len(members) == 0 {
			continue
		}
		if members[len(members)-1] == "" && (len(r.Users) > 1 || d.isOnlyForBanned("")) {
			r.EventID = ""
		}
		r.Users = members
		records = append(records, r)
	}
	return records
}

// usersBefore returns, sorted, the users who have neither acknowledged the message with the given
// ID nor been woken for it. The result may include the sender of the message.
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
	w := &wakeUp{Record: r, isRepeat: isRepeat, details: describe(m), expires: m.Expires, shown: max(r.Message, m.FirstID())}
	for _, user := range r.Users {
		if user != "" || d.subscribers[user] { // Any user may have a phone.
			w.notified = append(w.notified, user)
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

// readMessage returns the current version of the message of a deadline, or nil if there is none. It
// also returns the ID of the last message that a wake-up for this deadline covers.
func (s *Service) readMessage(ctx context.Context, d message.Deadline) (m *message.Message, last int64, err error) {
	found, err := s.cfg.Store.Range(ctx, d.Key, d.ID, coverBound(d), false, 2, 0)
	if len(found) > 0 && found[0].ID == d.ID {
		m = &found[0]
	} else if err == nil && s.cfg.Current != nil {
		callCtx, cancel := s.withCallTimeout(ctx)
		defer cancel()
		m, err = s.cfg.Current(callCtx, d.Key, d.ID)
	}
	if err == nil && m != nil && len(found) > 1 {
		found, err = s.cfg.Store.Range(ctx, d.Key, d.ID, coverBound(d), true, 1, 0)
	}
	if last = d.ID; len(found) > 0 {
		last = found[0].ID
	}
	if m != nil {
		// The versions before m are deleted, but each would still cause a wake-up unless it is covered.
		last = max(last, min(m.FirstID(), coverBound(d)))
	}
	return m, last, err
}

// Users are added to a record until their number or the total length of their IDs reaches one of
// these limits. The record's event then usually stays below the 100 kB that web frameworks often
// accept by default, and always below events.MaxBytes.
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
