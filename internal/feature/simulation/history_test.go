package simulation_test

import (
	"encoding/json"
	"slices"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

// history records what has happened, for the checks.
type history struct {
	// What the clients and the backend have done.
	visits    []*visit
	pushes    []pushed // those that were acknowledged
	acks      []*acknowledgement
	removal   removal
	reminders []reminder
	abandoned []string // the keys of streams

	// What the store has done. It includes the calls whose callers have got an error.
	messages []message.Message // those of the rooms
	events   []event
	deleted  []messageName
	reminded map[string][]time.Time // when each reminder was stored

	// What the receivers have got.
	requests      []webhookRequest
	notifications []notification
}

type messageName struct {
	key string
	id  int64
}

func (m messageName) String() string { return message.FormatID(m.id) + " in " + m.key }

type pushed struct {
	messageName
	began time.Time
}

type acknowledgement struct {
	messageName
	user      string
	confirmed time.Time // when a node confirmed that it is durable; zero if none has
}

// removal is the end of a member's access.
type removal struct {
	kind, user string
	key        string    // empty for all keys
	completed  time.Time // when a request succeeded without missing nodes
}

func (r *removal) concerns(user, key string) bool {
	return r.user == user && (r.key == "" || r.key == key)
}

// event has the members of an event that the manual describes.
type event struct {
	ID, Type, Time string
	User, Key      string
	Message, Last  string
	Users          []string
	Reason         string

	storedAs int64 // the ID of its message in events.Key; 0 if the event is from a request
}

// wakesFor returns the first message of a wake-up.
func (e *event) wakesFor() messageName {
	id, _ := message.ParseID(e.Message)
	return messageName{e.Key, id}
}

// covers reports whether e wakes user for m or a later message.
func (e *event) covers(user string, m messageName) bool {
	last, _ := message.ParseID(e.Last)
	return e.Key == m.key && last >= m.id && slices.Contains(e.Users, user)
}

func (w *world) noteStored(m message.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.Key == reminderKey {
		name := string(m.Payload)
		w.history.reminded[name] = append(w.history.reminded[name], time.Now())
	} else if slices.Contains(rooms, m.Key) {
		w.history.messages = append(w.history.messages, m)
	}
	if m.Key != events.Key {
		return
	}
	e := event{storedAs: m.ID}
	if err := json.Unmarshal(m.Payload, &e); err != nil {
		w.t.Errorf("the event %s: %v", m.Payload, err)
	}
	w.history.events = append(w.history.events, e)
}

func (h *history) isDeleted(m messageName) bool { return slices.Contains(h.deleted, m) }

// received returns the events that the backend has processed. It ignores an ID that it knows.
func (h *history) received() (all []event) {
	isKnown := map[string]bool{}
	for _, r := range h.requests {
		for _, e := range r.Events {
			if !isKnown[e.ID] {
				all, isKnown[e.ID] = append(all, e), true
			}
		}
	}
	return all
}

// missed yields each member with each stored message that the member must be woken for.
func (h *history) missed(yield func(string, messageName) bool) {
	for _, stored := range h.messages {
		m := messageName{stored.Key, stored.ID}
		for _, user := range members {
			isDue := mayWake(&stored, user) && string(stored.Payload) != shortLived
			mayHaveIt := slices.ContainsFunc(h.acks, func(a *acknowledgement) bool { return a.reaches(user, m) })
			if isDue && !mayHaveIt && !h.isDeleted(m) && !h.removal.concerns(user, m.key) && !yield(user, m) {
				return
			}
		}
	}
}

func (a *acknowledgement) reaches(user string, m messageName) bool {
	return a.user == user && a.key == m.key && a.id >= m.id
}

// pushTime returns when the push of m began, or false if that push was not acknowledged.
func (h *history) pushTime(m messageName) (time.Time, bool) {
	i := slices.IndexFunc(h.pushes, func(p pushed) bool { return p.messageName == m })
	if i < 0 {
		return time.Time{}, false
	}
	return h.pushes[i].began, true
}

// isAcknowledgedInTime reports whether a node has confirmed before the deadline of m that user has
// acknowledged m.
func (h *history) isAcknowledgedInTime(user string, m messageName) bool {
	began, ok := h.pushTime(m)
	return ok && slices.ContainsFunc(h.acks, func(a *acknowledgement) bool {
		return a.reaches(user, m) && !a.confirmed.IsZero() && a.confirmed.Before(began.Add(wakeAfter))
	})
}

// mayWake reports whether m is meant to wake user.
func mayWake(m *message.Message, user string) bool {
	isSender := m.Meta != nil && m.Meta.Sender != nil && m.Meta.Sender.User == user
	return !isSender && string(m.Payload) != silent
}
