package redis

import (
	"bytes"
	"fmt"

	"gopush/internal/message"
)

// field is the name of the single field in which an opaque payload appears in a stream entry.
const field = "msg"

// payloadOf returns the payload of a message with these fields and values, and its form.
func payloadOf(fields [][]byte) ([]byte, message.Form) {
	if len(fields) == 2 && string(fields[0]) == field {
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
	r.id(m.Mid)
	if m.Form == message.Fields {
		r.dst = append(r.dst, m.Payload...)
		return
	}
	r.array(2)
	r.text(field)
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
func (r *reply) ids(mids []int64) {
	r.array(len(mids))
	for _, mid := range mids {
		r.id(mid)
	}
}

// streams writes the header of a reply with n streams.
func (r *reply) streams(n int) {
	if r.three {
		r.mapping(n)
		return
	}
	r.array(n)
}

// stream writes the header of one stream in such a reply. The caller writes the entries next.
func (r *reply) stream(key string) {
	if !r.three {
		r.array(2)
	}
	r.text(key)
}

// tooLarge returns the error for a reply that would exceed maxBytes.
func tooLarge(maxBytes int) error {
	return fmt.Errorf("the reply has more than %d bytes, ask for less at a time with COUNT", maxBytes)
}
