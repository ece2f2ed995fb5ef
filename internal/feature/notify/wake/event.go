package wake

import (
	"encoding/json"
	"unicode/utf8"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

const eventType = "message.unacknowledged"

// maxPayloadBytes is the maximum number of payload bytes that an event includes. For comparison, a
// mobile notification of Apple (APNs) or Google (FCM) has room for 4,096 bytes.
const maxPayloadBytes = 2048

// details holds the JSON fields of an event that describe the unacknowledged message.
type details struct {
	Sender  string            `json:"sender,omitempty"`
	Tags    map[string]string `json:"tags,omitempty"`
	Size    int               `json:"size"`
	Msg     json.RawMessage   `json:"msg,omitempty"`
	Preview string            `json:"preview,omitempty"`
}

// describe returns the details of m. The result shares no memory with the payload, so that a large
// payload can be freed.
func describe(m *message.Message) details {
	d := details{Sender: senderOf(m), Size: len(m.Payload)}
	if m.Meta != nil && m.Meta.Size() <= maxPayloadBytes {
		d.Tags = m.Meta.Tags
	}
	switch {
	case !utf8.Valid(m.Payload):
	case len(m.Payload) <= maxPayloadBytes:
		if text := m.AppendMsg(nil); json.Valid(text) {
			d.Msg = text
		}
	case m.Form == message.Opaque:
		end := maxPayloadBytes
		for !utf8.RuneStart(m.Payload[end]) {
			end--
		}
		d.Preview = string(m.Payload[:end])
	}
	return d
}

// event returns the event for the backend.
func (w *wakeUp) event() events.Event {
	users := w.Users
	if users[0] == "" {
		users = users[1:]
	}
	return events.Event{ID: w.EventID, Type: eventType, Time: w.Time, Fields: struct {
		Key     string   `json:"key"`
		Message string   `json:"message"`
		Last    string   `json:"last"`
		Users   []string `json:"users"`
		details
	}{w.Key, message.FormatID(w.shown), message.FormatID(max(w.Last, w.shown)), users, w.details}}
}
