package wake

import (
	"context"
	"slices"
	"time"

	"gopush/internal/message"
)

// In an inbox, a wake-up covers only the versions of one message. Devices are still protected from a
// burst, which begins with a message that wakes a user, and lasts until that message's deadline.
// Because its end is fixed then, a steady flow of messages cannot postpone all notifications.
const (
	burstSize    = 5 // devices show this many of the newest messages of a burst
	maxBurstTime = time.Minute
	// The search for these messages has a limit, beyond which devices show more of them.
	burstPage, maxBurstPages = 16, 16
)

// InboxRecord has the fields that a Record has only in an inbox. Record.Message is then the first ID
// of the version that was current at the deadline.
type InboxRecord struct {
	Subject   string `json:"s,omitempty"` // see provider.SubjectOf
	Cause     int64  `json:"c,omitempty"` // the ID in the deadline, if that version had been replaced
	BurstEnd  int64  `json:"b,omitempty"` // the message ID at which the message's burst ends
	IsOmitted bool   `json:"o,omitempty"` // devices show only newer messages of the burst
}

// inbox is the state of a decision in an inbox.
type inbox struct {
	wakesByDefault bool // the namespace has a wake_after
	// burstEnd identifies the burst that was last searched, and oldestShown is the result.
	burstEnd, oldestShown int64
}

// dropWoken returns the users without those who were woken for the given version of a message, or for
// a later one.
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

// draftForInbox returns the record for a deadline, without its users. The argument "newest" is the ID
// of the last message that was pushed before the deadline.
func (d *decision) draftForInbox(ctx context.Context, due message.Deadline, m *summary, newest int64) (Record, error) {
	r := Record{Key: due.Key, InboxRecord: InboxRecord{Subject: m.subject, BurstEnd: d.endOfBurst(due)}}
	current := due
	if m.firstID > due.ID {
		r.Cause, current.ID = due.ID, m.firstID
	}
	r.Message, r.Last, r.bound = current.ID, current.ID, coverBound(current)
	if newest <= current.ID {
		return r, nil
	}
	if d.inbox.burstEnd != r.BurstEnd {
		oldest, err := d.findOldestShown(ctx, due.ID, r.BurstEnd)
		if err != nil {
			return r, err
		}
		d.inbox.burstEnd, d.inbox.oldestShown = r.BurstEnd, oldest
	}
	r.IsOmitted = current.ID < d.inbox.oldestShown
	return r, nil
}

// endOfBurst returns the end of the burst to which a deadline belongs, or which it begins.
func (d *decision) endOfBurst(due message.Deadline) int64 {
	for i := range d.earlier {
		if r := &d.earlier[i]; r.deadlineID() <= due.ID && due.ID <= r.BurstEnd {
			return r.BurstEnd
		}
	}
	due.Delay = min(due.Delay, maxBurstTime)
	return coverBound(due)
}

// findOldestShown returns the lowest ID of the newest burstSize messages with a deadline and with
// after < ID <= end. It returns 0 if there are fewer.
func (d *decision) findOldestShown(ctx context.Context, after, end int64) (int64, error) {
	defer d.messages.Close()
	count := 0
	for pages := 0; pages < maxBurstPages && after < end; pages++ {
		page, err := d.messages.Range(ctx, message.RangeQuery{Key: d.key.name, From: after + 1, To: end, Reverse: true, Limit: burstPage})
		if err != nil || len(page) == 0 {
			return 0, err
		}
		for i := range page {
			if d.inbox.hasDeadline(&page[i]) {
				count++
			}
			if count == burstSize {
				return page[i].ID, nil
			}
		}
		end = page[len(page)-1].ID - 1
	}
	return 0, nil
}

func (in *inbox) hasDeadline(m *message.Message) bool {
	switch {
	case m.FirstID() != m.ID: // An edit has no deadline of its own.
		return false
	case m.Meta != nil && m.Meta.Wake != message.WakesByNamespace:
		return m.Meta.Wake == message.WakesAlways
	}
	return in.wakesByDefault
}
