package wake

import (
	"context"
	"slices"
	"time"

	"gopush/internal/message"
)

// In an inbox, a wake-up covers only the versions of one message. Package send shows only the
// newest messages of a burst. A burst begins with a message that wakes a user, and ends at that
// message's deadline, or after maxBurstTime if that is earlier. Later messages do not extend the
// burst, so a steady flow of messages cannot postpone all notifications.
const (
	// maxQueued limits the jobs that a burst causes for a device. It is well above the number that
	// devices show, because the newest messages may be read or deleted before they are sent. A
	// message is never omitted in favour of messages that are less urgent.
	maxQueued    = 20
	maxBurstTime = time.Minute
	// The search for the newest messages of a burst reads at most maxBurstPages pages of burstPage
	// messages. If it finds too few, all messages are queued.
	burstPage, maxBurstPages = 16, 16
)

// InboxRecord has the fields that a Record has only in an inbox. Record.Message is then the first
// ID of the version that was current at the deadline.
type InboxRecord struct {
	Subject   string `json:"s,omitempty"` // see provider.SubjectOf
	Cause     int64  `json:"c,omitempty"` // the deadline's ID, if that version had been replaced
	BurstEnd  int64  `json:"b,omitempty"` // the message ID at which the message's burst ends
	IsOmitted bool   `json:"o,omitempty"` // only newer messages of the burst are queued
}

// inbox is the state of a decision in an inbox.
type inbox struct {
	defaultDelay time.Duration // the namespace's wake_after
	// oldestQueued is the result of the latest search, which was for the burst "searched".
	searched     burst
	oldestQueued int64
}

// A burst selects the messages that can take the place of an earlier one.
type burst struct {
	end      int64         // the highest message ID
	maxDelay time.Duration // the longest wake_after
	isHigh   bool          // only messages with a high priority
}

// dropWoken returns the users without those who were woken for the given version of a message, or
// for a later one.
func (d *decision) dropWoken(id int64, subject string, users []string) []string {
	isWoken := map[string]bool{}
	for i := range d.earlier {
		if r := &d.earlier[i]; r.Message == id || r.Message > id && r.Subject == subject {
			for _, user := range r.Users {
				isWoken[user] = true
			}
		}
	}
	return slices.DeleteFunc(users, func(user string) bool { return isWoken[user] })
}

// draftForInbox returns the record for a deadline, without its users. The argument "newest" is the
// ID of the last message that was pushed before the deadline.
func (d *decision) draftForInbox(ctx context.Context, due message.Deadline, m *summary, newest int64) (Record, error) {
	r := Record{Key: due.Key, Subject: m.subject, BurstEnd: d.endOfBurst(due)}
	current := due
	if m.firstID > due.ID {
		r.Cause, current.ID = due.ID, m.firstID
	}
	r.Message, r.Last, r.bound = current.ID, current.ID, coverBound(current)
	// The first message of a burst is always queued, because a flood after it may still be deleted.
	if newest <= current.ID || r.BurstEnd == endOfOwnBurst(due) {
		return r, nil
	}
	if b := (burst{r.BurstEnd, due.Delay, m.isHigh}); d.inbox.searched != b {
		oldest, err := d.findOldestQueued(ctx, due.ID, b)
		if err != nil {
			return r, err
		}
		d.inbox.searched, d.inbox.oldestQueued = b, oldest
	}
	r.IsOmitted = current.ID < d.inbox.oldestQueued
	return r, nil
}

// endOfBurst returns the end of the burst to which a deadline belongs. The deadline may begin a new
// burst.
func (d *decision) endOfBurst(due message.Deadline) int64 {
	for i := range d.earlier {
		if r := &d.earlier[i]; r.deadlineID() <= due.ID && due.ID <= r.BurstEnd {
			return r.BurstEnd
		}
	}
	return endOfOwnBurst(due)
}

// endOfOwnBurst returns the highest message ID of a burst whose first message has the deadline due.
func endOfOwnBurst(due message.Deadline) int64 {
	due.Delay = min(due.Delay, maxBurstTime)
	return coverBound(due)
}

// findOldestQueued returns the lowest ID of the newest maxQueued messages of b whose IDs are
// above "after". It returns 0 if there are fewer.
func (d *decision) findOldestQueued(ctx context.Context, after int64, b burst) (int64, error) {
	defer d.messages.Close()
	count, end := 0, b.end
	for pages := 0; pages < maxBurstPages && after < end; pages++ {
		page, err := d.messages.Range(ctx, message.RangeQuery{Key: d.key.name, From: after + 1, To: end, Reverse: true, Limit: burstPage})
		if err != nil || len(page) == 0 {
			return 0, err
		}
		for i := range page {
			if d.inbox.wakesWithin(&page[i], b.maxDelay) && (page[i].IsHigh() || !b.isHigh) {
				count++
			}
			if count == maxQueued {
				return page[i].ID, nil
			}
		}
		end = page[len(page)-1].ID - 1
	}
	return 0, nil
}

// wakesWithin reports whether m outlives a deadline of its own, and its wake_after is at most
// limit. It compares milliseconds, because stored deadlines are no more precise.
func (in *inbox) wakesWithin(m *message.Message, limit time.Duration) bool {
	wakes, delay := in.defaultDelay > 0, in.defaultDelay
	if m.Meta != nil && m.Meta.Wake != message.WakesByNamespace {
		wakes, delay = m.Meta.Wake == message.WakesAlways, m.Meta.WakeAfter
	}
	if !wakes || m.FirstID() != m.ID { // An edit has no deadline of its own.
		return false
	}
	return delay.Milliseconds() <= limit.Milliseconds() && m.Expires.After(message.IDTime(m.ID).Add(delay))
}
