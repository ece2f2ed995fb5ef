package link

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// The accepting end sends each message of a followed key or pattern as one of these frames:
//
//	message          KEY  MID PREV GID EXPIRES FORM  PAYLOAD
//	pmessage PATTERN KEY  MID PREV GID EXPIRES FORM  PAYLOAD
//	└────── names ─────┘  └─────── numbers ───────┘
//
// The names, the numbers and the length of the payload form the head of the frame.

// wordsPerMessage is the number of words from KEY to PAYLOAD.
const wordsPerMessage = 7

// appendMessageHead appends the head of the frame of m.
func appendMessageHead(b []byte, set *followerSet, m *message.Message) []byte {
	return appendNumbers(appendNames(b, set, m), m)
}

// appendNames appends the frame of m up to and including the key. The frame's header counts its
// name, the pattern if there is one, and wordsPerMessage arguments.
func appendNames(b []byte, set *followerSet, m *message.Message) []byte {
	if set.pattern {
		b = append(b, ">9\r\n$8\r\npmessage\r\n"...)
		b = resp.AppendBulk(b, set.name)
	} else {
		b = append(b, ">8\r\n$7\r\nmessage\r\n"...)
	}
	return resp.AppendBulk(b, m.Key)
}

// numbersBytes is the capacity of the buffer for appendNumbers. It has room for five of the longest
// numbers and the header of the payload.
const numbersBytes = 160

// appendNumbers appends the part of the frame of m between the key and the payload.
func appendNumbers(b []byte, m *message.Message) []byte {
	b = appendInt(b, m.ID)
	b = appendInt(b, m.Prev)
	b = appendInt(b, int64(m.GID))
	if m.Stored() {
		b = appendInt(b, m.Expires.UnixMilli())
	} else {
		b = appendInt(b, 0)
	}
	b = appendInt(b, int64(m.Form))
	return appendBulkHeader(b, len(m.Payload))
}

// receiveMessage returns the message with the given words, from KEY to PAYLOAD, and with the Meta
// of the preceding meta frame. It counts the message as received, so the caller must pass it to the
// Handler.
func (d *dialledConn) receiveMessage(args [][]byte) (*message.Message, error) {
	var id, prev, gid, expires, form int64
	if !parseNumbers(args[1:6], &id, &prev, &gid, &expires, &form) {
		return nil, malformedError("a message's numbers")
	}
	// Consecutive messages of one key share its string, which saves an allocation.
	if d.lastKey != string(args[0]) {
		d.lastKey = string(args[0])
	}
	d.needsFlush = true
	d.links.Stats.Received.Add(1)
	m := &message.Message{
		Key:     d.lastKey,
		ID:      id,
		Prev:    prev,
		GID:     int(gid),
		Form:    message.Form(form),
		Payload: append([]byte(nil), args[6]...),
		Meta:    d.nextMeta.take(),
	}
	if expires != 0 {
		m.Expires = time.UnixMilli(expires)
	}
	return m, nil
}
