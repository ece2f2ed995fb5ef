package command

import (
	"bytes"
	"fmt"

	"gopush/internal/message"
)

// payloadField is the name of the single field in which an opaque payload appears in a stream
// entry.
const payloadField = "msg"

// encodePayload returns the payload of a message with these fields and values, and its form.
func encodePayload(fields [][]byte) ([]byte, message.Form) {
	if len(fields) == 2 && string(fields[0]) == payloadField {
		return bytes.Clone(fields[1]), message.Opaque
	}
	const frame = len("$123456789\r\n\r\n") // upper bound for the RESP framing of one field
	size := frame
	for _, f := range fields {
		size += len(f) + frame
	}
	return message.AppendFields(make([]byte, 0, size), fields), message.Fields
}

// entry writes a message as a stream entry: its ID and its fields.
func (r *reply) entry(m *message.Message) {
	r.array(2)
	r.id(m.ID)
	if m.Form == message.Fields {
		r.dst = append(r.dst, m.Payload...)
		return
	}
	r.array(2)
	r.text(payloadField)
	r.bulk(m.Payload)
}

// entries writes an array of stream entries.
func (r *reply) entries(messages []message.Message) {
	r.array(len(messages))
	for i := range messages {
		r.entry(&messages[i])
	}
}

// ids writes an array of stream IDs.
func (r *reply) ids(ids []int64) {
	r.array(len(ids))
	for _, msgID := range ids {
		r.id(msgID)
	}
}

// streamsHeader writes the header of a reply with n streams.
func (r *reply) streamsHeader(n int) {
	if r.resp3 {
		r.mapHeader(n)
		return
	}
	r.array(n)
}

// streamHeader writes the header of one stream in a reply that was begun with streamsHeader. The
// caller writes the stream's entries next.
func (r *reply) streamHeader(key string) {
	if !r.resp3 {
		r.array(2)
	}
	r.text(key)
}

// tooLargeError returns the error for a reply that would exceed maxBytes.
func tooLargeError(maxBytes int) error {
	return fmt.Errorf("the reply has more than %d bytes, ask for less at a time with COUNT", maxBytes)
}
