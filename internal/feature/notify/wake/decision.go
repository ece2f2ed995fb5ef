package wake

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/store"
)

// A decision says which users to wake for the due deadlines of one key. The empty user ID stands
// for the clients without a user. It is also used if the key has no user that could be woken, so
// that the backend still gets an event.
type decision struct {
	reads
	service  *Service
	key      *dueKey
	audience audience.Page
	inbox    *inbox // nil unless the key is an inbox

	// reached maps each user to the highest message ID for which that user needs no wake-up,
	// because the user has acknowledged the message or has already been woken for it.
	reached map[string]int64
	// named holds up to two non-empty user IDs of the key. Two are enough to show whether the key
	// has a user besides the sender.
	named   []string
	earlier []Record // the stored records that have not been added to the field "reached"
	repeats []Record // the stored records that are repeated if their deadlines are due again

	wakeUps []*wakeUp
	woken   int // the number of users in the key's wake-ups so far

	skips        []store.Item // see noteSkip
	ownerMuteEnd int64        // the ID up to which audience.InboxOwner is known to have muted the key
}

// A wakeUp is a Record together with the data that its event and its notifications need.
type wakeUp struct {
	Record
	isRepeat bool // the record is already stored
	*summary
}

// newDecision returns a decision for a page of members. The argument "named" is decision.named of
// the key's previous page, or nil.
func (s *Service) newDecision(k *dueKey, p audience.Page, named []string) *decision {
	d := &decision{service: s, key: k, audience: p, reached: p.Members, named: named}
	if policy := s.cfg.Namespaces().For(k.name); policy.IsInbox {
		d.inbox = &inbox{defaultDelay: policy.WakeAfter}
	}
	for user := range p.Members {
		if user != "" && len(d.named) < 2 {
			d.named = append(d.named, user)
		}
	}
	// Banned users stay in d.named. Otherwise the key could seem to have no users, and the backend
	// would get an event without users.
	for _, user := range p.Banned {
		delete(d.reached, user)
	}
	return d
}

// decide determines the wake-ups for the deadlines of the key. If the owner of a personal inbox is
// not woken, it stores the reason.
func (d *decision) decide(ctx context.Context) error {
	highest := d.key.deadlines[len(d.key.deadlines)-1].ID
	behind := slices.Collect(maps.Keys(d.reached)) // users who have not reached the last message
	hasReached := func(user string) bool { return user == "" || d.reached[user] >= highest }
	slices.Sort(behind)
	for _, due := range d.key.deadlines {
		if d.inbox == nil {
			d.coverEarlier(due.Deadline)
		}
		behind = slices.DeleteFunc(behind, hasReached)
		if err := d.decideOne(ctx, due, behind); err != nil {
			return fmt.Errorf("read a message: %w", err)
		}
	}
	if len(d.skips) == 0 {
		return nil
	}
	_, err := d.saveSkips(ctx, d.skips)
	return err
}

// coverEarlier calls cover for the stored records that precede the deadline "due". It skips a
// record whose message and deadline are both later. Such a record was handled out of order, and
// must not cancel the wake-up for "due".
func (d *decision) coverEarlier(due message.Deadline) {
	d.earlier = slices.DeleteFunc(d.earlier, func(r Record) bool {
		precedes := r.Message <= due.ID || r.bound <= coverBound(due)
		if precedes {
			d.cover(&r)
		}
		return precedes
	})
}

// isOnlyForBanned reports whether the key is reserved for users who are all banned, apart from the
// sender. A backend takes an event without users as a wake-up for these users.
func (d *decision) isOnlyForBanned(sender string) bool {
	others := slices.DeleteFunc(slices.Clone(d.audience.Owners), func(user string) bool { return user == sender })
	return len(others) > 0 && !slices.ContainsFunc(others, func(user string) bool { return !slices.Contains(d.audience.Banned, user) })
}

// isMember reports whether user can still be woken in the key.
func (d *decision) isMember(user string) bool {
	_, isKnown := d.reached[user]
	return isKnown || user == ""
}

// cover notes that the users of r need no further wake-up for the messages that r covers.
func (d *decision) cover(r *Record) {
	if d.inbox != nil {
		d.earlier = append(d.earlier, *r)
		return
	}
	for _, user := range r.Users {
		if d.isMember(user) {
			d.reached[user] = max(d.reached[user], r.Last)
		}
	}
}

// decideOne adds the wake-ups for the message of one deadline to d. The sorted list "behind" has
// all non-empty user IDs that may need a wake-up.
func (d *decision) decideOne(ctx context.Context, due dueDeadline, behind []string) error {
	repeats, users := d.recordsOf(due.ID), d.usersBefore(due.ID, behind)
	if len(users) == 0 && len(repeats) == 0 && d.audience.InboxOwner == "" {
		return nil
	}
	m, last, err := d.readMessage(ctx, due.Deadline)
	if err != nil {
		return err
	}
	for _, r := range repeats {
		// Repeat the stored wake-up even if its message has been deleted since, because the wake-up
		// also covers later messages.
		d.add(r, cmp.Or(m, &summary{expires: r.Time.Add(notify.Retention)}), true)
	}
	if m == nil {
		d.key.missing = append(d.key.missing, due)
	}
	if m == nil || m.isSilent {
		d.noteSkip(due, m)
		return nil
	}
	// A replacement inherits the deadline only for the users who have missed both versions. The
	// other users are woken at the replacement's own deadline.
	for _, id := range slices.Compact([]int64{due.ID, m.firstID}) {
		if users, err = d.dropDismissed(ctx, id, users); err != nil {
			return err
		}
	}
	if owner := d.audience.InboxOwner; owner == m.details.Sender || !slices.Contains(users, owner) {
		d.noteSkip(due, m)
	}
	draft := Record{Key: due.Key, Message: due.ID, Last: last, IsBulk: d.key.isBulk, bound: coverBound(due.Deadline)}
	hasOtherParts := len(repeats) > 0 || d.key.isLarge
	if d.inbox != nil {
		before := len(users)
		users = d.dropWoken(due.ID, m.subject, users)
		hasOtherParts = hasOtherParts || len(users) < before
		if draft, err = d.draftForInbox(ctx, due.Deadline, m, last); err != nil {
			return err
		}
	}
	d.addNew(draft, m, users, hasOtherParts)
	return nil
}

// addNew adds copies of draft that wake the given users, except for the sender of the message.
func (d *decision) addNew(draft Record, m *summary, users []string, hasOtherParts bool) {
	sender := m.details.Sender
	hasUsers := d.isOnlyForBanned(sender) || slices.ContainsFunc(d.named, func(user string) bool { return user != sender })
	parts := splitUsers(slices.DeleteFunc(users, func(user string) bool {
		if user == "" {
			return hasUsers && !d.audience.HasAnonymousBrowsers
		}
		return user == sender
	}))
	for _, part := range parts {
		r := draft
		r.Time, r.Users = d.service.cfg.Now(), part
		if len(parts) > 1 || hasOtherParts {
			r.part = events.NewID(part...)
		}
		if isForBackend := !hasUsers || part[len(part)-1] != ""; isForBackend && d.service.cfg.AppendEvents != nil {
			r.EventID = events.NewID(eventType, r.Key, message.FormatID(r.Message), r.part)
		}
		d.cover(&r)
		d.add(r, m, false)
	}
}

// dropDismissed returns the users without those who have muted the key, or have seen or marked the
// message with the given first ID.
func (d *decision) dropDismissed(ctx context.Context, id int64, users []string) (rest []string, _ error) {
	var owners []message.Holder
	for _, user := range users {
		if user == "" {
			rest = append(rest, user)
		} else {
			owners = append(owners, message.Holder{User: user})
		}
	}
	if len(owners) == 0 {
		return users, nil
	}
	found, err := d.dismissals(ctx, positions.DismissalQuery{Key: d.key.name, FirstID: id, Owners: owners})
	for i, dismissal := range found {
		user := owners[i].User
		if user == d.audience.InboxOwner {
			d.ownerMuteEnd = dismissal.MuteEnd
		}
		d.reached[user] = max(d.reached[user], dismissal.Through)
		if !dismissal.IsDismissed {
			rest = append(rest, user)
		}
	}
	return rest, err
}

// recordsOf returns the stored records of a message, without the users who have been removed or
// banned since. They exist if an earlier attempt to handle its deadline has failed.
func (d *decision) recordsOf(id int64) (records []Record) {
	for _, r := range d.repeats {
		if r.deadlineID() != id {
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
	if !d.audience.IsPartial && d.reached[""] < id && (len(d.named) < 2 || d.audience.HasAnonymousBrowsers) {
		users = append(users, "")
	}
	for _, user := range behind {
		if d.reached[user] < id {
			users = append(users, user)
		}
	}
	return users
}

func (d *decision) add(r Record, m *summary, isRepeat bool) {
	d.wakeUps = append(d.wakeUps, &wakeUp{r, isRepeat, m})
	d.woken += len(r.Users)
}

// coverBound returns the highest message ID that a wake-up for d may cover. It does not depend on
// when the deadline is handled, so all leaders agree on it.
func coverBound(d message.Deadline) int64 { return d.ID + int64(d.Delay/message.IDTick) }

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
