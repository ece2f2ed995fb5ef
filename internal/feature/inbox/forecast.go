package inbox

import (
	"cmp"
	"slices"

	"gopush/internal/message"
)

// maxTrims is the number of messages whose trimming a Forecast describes.
const maxTrims = 100

// A Forecast lets a subscriber keep its counts exact while messages arrive, without asking the
// node. Released JavaScript packages rely on this format. Times are in Unix milliseconds.
//
// A Centrifuge client asks for forecasts by connecting with "gopush_inbox":true in its data. The
// answers of gopush.inbox and gopush.mark then have the member "forecast". Live and listed JSON
// publications have the member "expires", which is 0 for an unstored message. After a publication
// without that member, the client must ask for the counts.
type Forecast struct {
	// User is the client's user, whose own messages count as read.
	User string `json:"user,omitempty"`
	// Newest is the ID up to which the counts include the messages.
	Newest string `json:"newest"`
	// Floor is an ID up to which no message is unread.
	Floor string `json:"floor"`
	// Named is the first ID of the oldest unread message that has a name, if there is one. A
	// replacement cannot remove an older unread message.
	Named string `json:"named,omitempty"`
	// Now is the node's time.
	Now int64 `json:"now"`
	// Expires is the earliest expiry among the messages above Floor.
	Expires int64 `json:"expires,omitempty"`

	// Room is the number of messages that can arrive before the key's limit removes one above Floor.
	// It is nil if the key has no limit.
	Room *int `json:"room,omitempty"`
	// Trims is set if Room is below maxTrims. It has a digit for each of up to maxTrims messages that
	// the limit will then remove: 2 for an unseen message, 1 for another unread one, and otherwise 0.
	Trims string `json:"trims,omitempty"`
	// TrimsEnd is the ID of the last message in Trims.
	TrimsEnd string `json:"trims_end,omitempty"`
}

// forecast returns the Forecast that belongs to the counts of r in o.
func (r *reader) forecast(o *outline, maxStored int) *Forecast {
	floor, named := o.last, int64(0)
	for e := range o.live(r.now) {
		if e.place() <= r.floor {
			break
		}
		if r.weightOf(e) != notCounted {
			floor = min(floor, max(e.id-message.IDStep, 0))
			if e.name() != 0 {
				named = e.place()
			}
		}
	}
	f := &Forecast{User: r.User, Newest: message.FormatID(o.last), Floor: message.FormatID(floor), Now: r.now}
	if named != 0 {
		f.Named = message.FormatID(named)
	}
	// When a key is full, new messages first displace the messages up to floor. Removing these
	// messages does not change the counts, so they are left out.
	var above []*entry
	for e := range o.live(r.now) {
		if e.id > floor {
			above = append(above, e)
			f.Expires = min(cmp.Or(f.Expires, e.expires), e.expires)
		}
	}
	if maxStored > 0 && !o.record.IsStream {
		r.addTrims(f, above, maxStored-len(above))
	}
	return f
}

// addTrims records in f how the counts change when new messages displace the given entries. It
// reorders the entries. The argument "room" is the number of messages that fit before an entry is
// displaced. It is negative if the key's limit was lowered.
func (r *reader) addTrims(f *Forecast, entries []*entry, room int) {
	f.Room = new(max(room, 0))
	if room < 0 || room >= maxTrims || len(entries) == 0 {
		return
	}
	slices.Reverse(entries)
	slices.SortFunc(entries, func(a, b *entry) int { return cmp.Compare(a.id, b.id) })
	trims := make([]byte, min(len(entries), maxTrims))
	for i := range trims {
		trims[i] = '0' + byte(r.weightOf(entries[i]))
	}
	f.Trims, f.TrimsEnd = string(trims), message.FormatID(entries[len(trims)-1].id)
}
