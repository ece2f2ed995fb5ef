package events

import (
	"encoding/json"
	"unicode/utf8"

	"gopush/internal/message"
)

// maxPayloadBytes is the maximum number of payload bytes that an event includes. For comparison, a
// mobile notification of Apple (APNs) or Google (FCM) has room for 4,096 bytes.
const maxPayloadBytes = 2048

// maxPayloadDepth is the deepest nesting of a payload that an event includes. Events travel in
// batches, so a single one that the backend cannot parse would hold up all others. The parser of
// .NET stops at 64 levels, and that of Ruby at 100.
const maxPayloadDepth = 50

// Details holds the JSON fields of an event that describe the unacknowledged message.
type Details struct {
	// Version is the ID of the edit, if the message is edited.
	Version string            `json:"version,omitempty"`
	Sender  string            `json:"sender,omitempty"`
	Tags    map[string]string `json:"tags,omitempty"`
	Size    int               `json:"size"`
	Msg     json.RawMessage   `json:"msg,omitempty"`
	Preview string            `json:"preview,omitempty"`
}

// Describe returns the details of m. The result shares no memory with the payload, so that a large
// payload can be freed.
func Describe(m *message.Message) Details {
	d := Details{Size: len(m.Payload)}
	if m.ID != m.FirstID() {
		d.Version = message.FormatID(m.ID)
	}
	if m.Meta != nil && m.Meta.Sender != nil {
		d.Sender = m.Meta.Sender.User
	}
	if m.Meta != nil && m.Meta.Size() <= maxPayloadBytes {
		d.Tags = m.Meta.Tags
	}
	switch {
	case !utf8.Valid(m.Payload):
	case len(m.Payload) <= maxPayloadBytes:
		if text := m.AppendMsg(nil); message.IsJSONWithin(text, maxPayloadDepth) {
			d.Msg = text
		} else {
			d.Preview = string(m.Payload)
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
