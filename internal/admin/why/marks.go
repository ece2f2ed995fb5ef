package why

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
)

// Marks is what a user has marked in an inbox. positions.Marks implements and documents it.
type Marks interface {
	Read(id int64) (isRead bool, set time.Time)
	Dismisses(id int64) bool
	MuteEnd() int64
	Seen() int64
	IsArchived(id int64) bool
}

// firstID returns the ID under which m has its marks.
func (m *target) firstID() int64 {
	if m.stored == nil {
		return m.id
	}
	return cmp.Or(m.stored.First, m.id)
}

// traceMark lets the message's own mark take precedence over the read marker p.
func (d *delivery) traceMark(p *Position, m *target) {
	if isRead, set := p.Marks.Read(m.firstID()); isRead {
		d.readMarker = &Position{Holder: p.Holder, ID: m.id, Time: set}
		if d.proof == nil {
			d.proof = d.readMarker
		}
	} else if !set.IsZero() {
		d.readMarker = nil
	}
	if d.proof == nil && p.hasMarked(m) {
		d.proof = &Position{Holder: p.Holder, ID: m.id}
	}
}

// hasMarked reports whether the holder has marked m as seen, read, unread or archived. That proves
// its arrival, even if the inbox was listed by a request that leaves no record.
func (p *Position) hasMarked(m *target) bool {
	if p.Marks == nil {
		return false
	}
	_, set := p.Marks.Read(m.id)
	return !set.IsZero() || p.Marks.IsArchived(m.id) || m.stored != nil && m.id <= p.Marks.Seen()
}

// hasDismissed reports whether the client's marks prevent a wake-up for the message.
func (c *client) hasDismissed(m *target) bool {
	return slices.ContainsFunc(c.positions, func(p *Position) bool { return p.Marks != nil && p.Marks.Dismisses(m.firstID()) })
}

// describeMutes returns a sentence about the recipients whose mutes cover the message, or "".
func (f *Facts) describeMutes(m *target) string {
	var users []string
	var end time.Time
	for _, p := range f.Positions {
		if p.Marks != nil && p.Marks.MuteEnd() >= m.firstID() && p.User != "" && f.isRecipient(m, p.User) {
			users, end = append(users, fmt.Sprintf("%q", p.User)), message.IDTime(p.Marks.MuteEnd()).UTC()
		}
	}
	switch {
	case len(users) == 0:
		return ""
	case len(users) > 1:
		return " The users " + joinFew(users) + " have muted the key, which stops their notifications."
	case end.Year() == 9999:
		return " User " + users[0] + " has muted the key, which stops notifications."
	}
	return " User " + users[0] + " has muted the key until " + end.Format(time.RFC3339) + ", which stops notifications."
}
