package occupancy

import (
	"strconv"
	"time"

	"gopush/internal/events"
	"gopush/internal/store"
)

// A name is a user or a key, with one of these prefixes.
const (
	userPrefix = "u"
	keyPrefix  = "k"
)

const recordSet = "occupancy:names"

// record is the last event of a name. The decider stores it first as pending, then appends the
// event, and then stores it as appended. If the decider fails in between, the next attempt finds
// the pending record and appends the event again, which has no effect if the event exists.
type record struct {
	name string
	// number counts the events of the name. It is odd for arrivals and even for departures, and 0 if
	// there is no record. The event's ID depends only on the name and the number. So two nodes that
	// both act as the leader for a moment produce the same event, and it is stored once.
	number     int64
	time       int64 // of the event, in Unix milliseconds
	isAppended bool
}

// The record of a departure is removed after departureLifetime. The name's numbers then begin anew,
// at a value that is derived from the time. That value must be the same on two nodes that decide at
// once, so it changes only once in each numberPeriod. It must also exceed all earlier numbers of
// the name, so the record outlasts the period, and a period has more numbers than a name can use.
const (
	numberPeriod      = 10 * time.Minute
	numbersPerPeriod  = 1 << 20
	departureLifetime = numberPeriod + time.Minute
)

// parseRecord converts a stored item, which is nil if the name has no record.
func parseRecord(name string, item *store.Item) record {
	if item == nil {
		return record{name: name, isAppended: true}
	}
	at, _ := strconv.ParseInt(string(item.Value), 10, 64) // A damaged time reads as 0, which all holds cover.
	return record{name, item.Version >> 1, at, item.Version&1 == 1}
}

// item returns r for the store. Every step of a name raises the version, so a late write of a
// previous leader has no effect.
func (r record) item() store.Item {
	item := store.Item{Set: recordSet, Name: r.name, Version: r.number << 1, Value: strconv.AppendInt(nil, r.time, 10)}
	if r.isAppended {
		item.Version++
		if !r.isPresent() {
			item.Expires = time.Now().Add(departureLifetime)
		}
	}
	return item
}

func (r record) isPresent() bool { return r.number&1 == 1 }

// next returns the pending record of the event that follows r. The argument is the time of the
// event, or 0 for now.
func (r record) next(at int64) record {
	now := time.Now().UnixMilli()
	if r.number == 0 {
		r.number = now / numberPeriod.Milliseconds() * numbersPerPeriod
	}
	if at == 0 {
		at = now
	}
	return record{name: r.name, number: r.number + 1, time: max(at, r.time)}
}

func (r record) event() events.Event {
	field, types := "user", [...]string{"user.offline", "user.online"}
	if r.name[:1] == keyPrefix {
		field, types = "key", [...]string{"key.vacated", "key.occupied"}
	}
	return events.Event{
		ID: events.NewID("occupancy", r.name, strconv.FormatInt(r.number, 10)), Type: types[r.number&1],
		Time: time.UnixMilli(r.time), Fields: map[string]string{field: r.name[1:]},
	}
}
