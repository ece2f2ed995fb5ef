package webhook

import (
	"cmp"
	"hash/maphash"
	"slices"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

// A backlog describes the events after the position, as far as the sender has looked ahead. It has
// 32 bytes for each event, and the key has at most events.MaxStored events.
type backlog struct {
	seed   maphash.Seed
	events []waitingEvent // sorted by ID
}

type waitingEvent struct {
	id, prev int64
	key      uint64 // the hash of the event's key, or 0 if it has none
	bytes    int32
	priority message.Priority
	isSent   bool // the backend has accepted the event ahead of its turn
}

// priorityOf returns the priority of a message of events.Key. Notices of losses never overtake.
func priorityOf(e events.Summary, isEvent bool) message.Priority {
	if !isEvent || e.Type == events.TypeLost {
		return message.Low
	}
	priority, _ := message.ParsePriority(e.Priority) // Most events have none, which gives Normal.
	return priority
}

func (b *backlog) add(m *message.Message, sent *sentAhead) {
	e, isEvent := events.Summarize(m.Payload)
	w := waitingEvent{id: m.ID, prev: m.Prev, bytes: int32(len(m.Payload)), priority: priorityOf(e, isEvent)}
	if isEvent && e.Key != "" {
		w.key = maphash.String(b.seed, e.Key)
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
	if b.events = b.events[i:]; len(b.events) == 0 {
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

// overtakers returns, in order, the oldest unsent events of a priority and all earlier unsent
// events of their keys. It returns nil if they would not overtake any less urgent event.
func (b *backlog) overtakers(priority message.Priority) (found []*waitingEvent) {
	lastOfKey := map[uint64]int64{}
	end := 0
	for i, count := 0, 0; i < len(b.events) && count < maxBatchEvents; i++ {
		if e := &b.events[i]; !e.isSent && e.priority == priority {
			lastOfKey[e.key], end = e.id, i+1
			count++
		}
	}
	delete(lastOfKey, 0)
	isUseful := false
	for i := range b.events[:end] {
		switch e := &b.events[i]; {
		case e.isSent:
		case e.priority == priority || e.id < lastOfKey[e.key]:
			found = append(found, e)
		// A notice of a loss has no key, and is no reason to change the order.
		case e.priority < priority && (e.key != 0 || e.priority == message.Normal):
			isUseful = true
		}
	}
	if !isUseful {
		return nil
	}
	return found
}
