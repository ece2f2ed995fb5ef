package occupancy

import (
	"strconv"
	"strings"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/store"
)

// A name is a user, a key or a member of a key, with one of these prefixes.
const (
	userPrefix   = "u"
	keyPrefix    = "k"
	memberPrefix = "m"
)

// memberSeparator is between the key and the user of a member. It does not occur in keys.
const memberSeparator = "\n"

func memberName(key, user string) string { return memberPrefix + key + memberSeparator + user }

// splitName returns the key and the user of a name. Either may be empty.
func splitName(name string) (key, user string) {
	switch name[:1] {
	case keyPrefix:
		key = name[1:]
	case memberPrefix:
		key, user, _ = strings.Cut(name[1:], memberSeparator)
	default:
		user = name[1:]
	}
	return key, user
}

func (cfg *Config) recordSet() string { return cfg.label() + ":names" }

// record is the last event of a user or key. The decider first stores the record as pending, then
// appends the event, and then stores the record as appended. If the decider fails in between, the
// next attempt finds the pending record and appends the event again, which has no effect if the
// event exists.
type record struct {
	name string
	// number counts the events of the name. It is odd for arrivals and even for departures, and 0 if
	// there is no record. The event's idempotency key depends only on the name and the number. So if
	// two nodes both act as the leader for a moment, only one of their events is stored.
	number     int64
	time       int64 // the time of the event, in Unix milliseconds
	isAppended bool
}

// The record of a departure expires after departureLifetime. If that user or key arrives again
// later, its previous record.number is lost, so the new number is derived from the clock. There are
// two requirements:
//
//   - Two nodes that both act as the leader must choose the same number. So the starting number
//     changes only once in each numberPeriod, and depends on the time of the arrival instead of
//     that of the decision, unless they are more than maxArrivalAge apart.
//   - The number must exceed all earlier numbers of that user or key, or the store would take new
//     events for repeats. So a record is kept for longer than one period, and numbersPerPeriod is
//     more than the events that a user or key can have in one period.
//
// If the store loses the records in the middle of a period, the numbers start at the time at which
// the set of the records was created anew. That time is the Version of the item originName.
const (
	numberPeriod      = 10 * time.Minute
	numbersPerPeriod  = 1 << 20
	departureLifetime = numberPeriod + time.Minute
	maxArrivalAge     = 30 * time.Second // half of the margin in departureLifetime
	originName        = "!origin"        // sorts before lowestName, so sweeps do not see it
)

// numberAt returns an even number that grows by numbersPerPeriod in each numberPeriod.
func numberAt(t time.Time) int64 {
	return t.UnixMilli() * numbersPerPeriod / numberPeriod.Milliseconds() &^ 1
}

// parseRecord converts a stored item, which is nil if the name has no record.
func parseRecord(name string, item *store.Item) record {
	if item == nil {
		return record{name: name, isAppended: true}
	}
	// A damaged time reads as 0, so the name counts as having arrived before every hold.
	at, _ := strconv.ParseInt(string(item.Value), 10, 64)
	return record{name, item.Version >> 1, at, item.Version&1 == 1}
}

// item converts r to an item of the store. Each change of a record raises the item's version, so a
// late write of a previous leader has no effect.
func (r record) item(set string) store.Item {
	item := store.Item{Set: set, Name: r.name, Version: r.number << 1, Value: strconv.AppendInt(nil, r.time, 10)}
	if r.isAppended {
		item.Version++
		if !r.isPresent() {
			item.Expires = time.Now().Add(departureLifetime)
		}
	}
	return item
}

func (r record) isPresent() bool { return r.number&1 == 1 }

// first returns r, or the record that precedes the first event if the name has no record. The
// arguments are the Version of the item originName, and the time of the arrival.
func (r record) first(origin, arrived int64) record {
	if r.number == 0 {
		now := time.Now().UnixMilli()
		at := time.UnixMilli(min(max(arrived, now-maxArrivalAge.Milliseconds()), now))
		r.number = max(numberAt(at.Truncate(numberPeriod)), origin&^1)
	}
	return r
}

// next returns the pending record of the event that follows r. The argument is the time of the
// event, or 0 for now.
func (r record) next(at int64) record {
	if at == 0 {
		at = time.Now().UnixMilli()
	}
	return record{name: r.name, number: r.number + 1, time: max(at, r.time)}
}

func (r record) event(label string) events.Event {
	key, user := splitName(r.name)
	fields, types := map[string]string{"user": user}, [...]string{"user.offline", "user.online"}
	switch r.name[:1] {
	case keyPrefix:
		fields, types = map[string]string{"key": key}, [...]string{"key.vacated", "key.occupied"}
	case memberPrefix:
		fields["key"], types = key, [...]string{"member.left", "member.joined"}
	}
	// A store that has gone back to an earlier state repeats numbers, so the ID includes the time.
	idemKey := events.NewID(label, r.name, strconv.FormatInt(r.number, 10))
	return events.Event{
		ID: events.NewID(idemKey, strconv.FormatInt(r.time, 10)), IdemKey: idemKey, Type: types[r.number&1],
		Time: time.UnixMilli(r.time), Fields: fields,
	}
}
