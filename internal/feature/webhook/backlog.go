package webhook

import (
	"cmp"
	"encoding/json"
	"hash/maphash"
	"slices"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

// A backlog describes the events after the position, as far as the sender has looked ahead. It has
// 40 bytes for each event, and the key has at most events.MaxStored events.
type backlog struct {
	seed   maphash.Seed
	events []waitingEvent // sorted by ID
}

type waitingEvent struct {
	id, prev int64
	subjects [2]uint64 // the hashes of what subjectsOf returns; 0 stands for ""
	bytes    int32
	priority message.Priority
	isSent   bool // the backend has accepted the event ahead of its turn
	isLoss   bool // the event tells the webhook's backend that it has missed events
}

// priorityOf returns the priority of a message of events.Key. Notices of losses never overtake.
func priorityOf(e events.Summary, isEvent bool) message.Priority {
	if !isEvent || e.Type == events.TypeLost {
		return message.Low
	}
	priority, _ := message.ParsePriority(e.Priority) // Most events have none, which gives Normal.
	return priority
}

// subjectsOf returns the key and the user that an event is about, or the two users of a phone that
// has moved. Events with a common subject keep their order. An event for several users has only its
// key as a subject, because it would otherwise tie the events of all those users together.
func subjectsOf(payload []byte) [2]string {
	var e struct {
		Key, User    string
		PreviousUser string `json:"previous_user"`
		Users        []string
	}
	_ = json.Unmarshal(payload, &e) // A message that is not an event needs no subjects.
	if len(e.Users) == 1 {
		e.User = e.Users[0]
	}
	return [2]string{cmp.Or(e.Key, e.PreviousUser), e.User}
}

func (b *backlog) add(m *message.Message, sent *sentAhead) {
	e, isEvent := events.Summarize(m.Payload)
	w := waitingEvent{id: m.ID, prev: m.Prev, bytes: int32(len(m.Payload)), priority: priorityOf(e, isEvent)}
	w.isLoss = e.Type == events.TypeLost && e.Group == ""
	for i, subject := range subjectsOf(m.Payload) {
		if isEvent && subject != "" {
			w.subjects[i] = maphash.String(b.seed, subject)
		}
	}
	w.isSent = sent.has(w.id, w.priority)
	b.events = append(b.events, w)
}

func (b *backlog) search(id int64) (index int, isFound bool) {
	return slices.BinarySearchFunc(b.events, id, func(e waitingEvent, id int64) int { return cmp.Compare(e.id, id) })
}

// dropThrough removes the events up to the given ID.
func (b *backlog) dropThrough(id int64) {
	i, _ := b.search(id + 1)
	b.events = b.events[i:]
	if len(b.events) == 0 {
		b.events = nil // Free the array.
	}
}

// lastUnsent returns the highest ID up to the given one whose event is not known to have been sent
// ahead.
func (b *backlog) lastUnsent(id int64) int64 {
	for {
		i, isFound := b.search(id)
		if !isFound || !b.events[i].isSent {
			return id
		}
		id = b.events[i].prev
	}
}

// overtakers returns, in order, the oldest unsent events of a priority and all unsent events that
// must precede them. It returns nil if they would not overtake any less urgent event.
func (b *backlog) overtakers(priority message.Priority) (found []*waitingEvent) {
	subjects := map[uint64]bool{} // of the events in "found"
	isUseful := false
	for i := b.lastCandidate(priority); i >= 0; i-- {
		switch e := &b.events[i]; {
		case e.isSent:
		case e.priority == priority || subjects[e.subjects[0]] || subjects[e.subjects[1]]:
			found = append(found, e)
			for _, subject := range e.subjects {
				subjects[subject] = subject != 0
			}
		// A low message without a subject is never sent, so it is no reason to change the order.
		case e.priority < priority && (e.subjects[0] != 0 || e.priority == message.Normal):
			isUseful = true
		}
	}
	if !isUseful {
		return nil
	}
	slices.Reverse(found)
	return found
}

// lastCandidate returns the index of the last unsent event of a priority that the next request may
// have, or -1. No event passes the notice of a loss, because the backend then resets its data, and
// would discard what the later event has told it.
func (b *backlog) lastCandidate(priority message.Priority) int {
	last, count := -1, 0
	for i, e := range b.events {
		if e.isLoss || count == maxBatchEvents {
			break
		}
		if !e.isSent && e.priority == priority {
			last = i
			count++
		}
	}
	return last
}
