package wake

import (
	"gopush/internal/feature/events"
	"gopush/internal/message"
)

const eventType = "message.unacknowledged"

// event returns the event for the backend.
func (w *wakeUp) event(priority message.Priority) events.Event {
	users, shown := w.Users, max(w.Message, w.firstID)
	if users[0] == "" {
		users = users[1:]
	}
	return events.Event{ID: w.EventID, Type: eventType, Time: w.Time, Fields: struct {
		Key      string   `json:"key"`
		Message  string   `json:"message"`
		Last     string   `json:"last"`
		Users    []string `json:"users"`
		Priority string   `json:"priority,omitempty"`
		events.Details
	}{w.Key, message.FormatID(shown), message.FormatID(max(w.Last, shown)), users, priority.Name(), w.details}}
}
