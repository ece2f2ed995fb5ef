package command

import (
	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// MessageFormat is a set of flags that selects the wire format of messages for a subscriber. The
// zero value is the RESP2 format for SUBSCRIBE.
type MessageFormat uint8

const (
	AsPush    MessageFormat = 1 << iota // use the RESP3 push type
	WithID                              // send the message ID as an attribute; requires AsPush
	ToShard                             // use the format for SSUBSCRIBE
	ToPattern                           // use the format for PSUBSCRIBE
)

// MessageFormat returns the format of the messages that c receives through a subscription of the
// given kind.
func (c *Session) MessageFormat(kind SubscriptionKind) (d MessageFormat) {
	if c.RESP3() {
		d |= AsPush
		if c.Attributes() {
			d |= WithID
		}
	}
	switch kind {
	case Shard:
		d |= ToShard
	case Pattern:
		d |= ToPattern
	}
	return d
}

// Append appends m as it is delivered to a subscriber. The parameter "name" is the key or pattern
// of the subscription. The formats are:
//
//	by default:
//	    *3\r\n$7\r\nmessage\r\n KEY PAYLOAD
//	with ToPattern:
//	    *4\r\n$8\r\npmessage\r\n PATTERN KEY PAYLOAD
//	with AsPush and ToShard:
//	    >3\r\n$8\r\nsmessage\r\n KEY PAYLOAD
//	with AsPush and WithID:
//	    |1\r\n+id\r\n$15\r\n1700000000000-4\r\n>3\r\n$7\r\nmessage\r\n KEY PAYLOAD
func (d MessageFormat) Append(dst []byte, name string, m *message.Message) []byte {
	elements := 3
	if d&ToPattern != 0 {
		elements = 4
	}
	if d&(AsPush|WithID) == AsPush|WithID {
		var scratch [len("922337203685477-5807")]byte
		dst = resp.AppendAttribute(dst, 1)
		dst = resp.AppendSimple(dst, "id")
		dst = resp.AppendBulk(dst, message.AppendID(scratch[:0], m.ID))
	}
	if d&AsPush != 0 {
		dst = resp.AppendPush(dst, elements)
	} else {
		dst = resp.AppendArray(dst, elements)
	}
	switch {
	case d&ToPattern != 0:
		dst = resp.AppendBulk(resp.AppendBulk(dst, "pmessage"), name)
	case d&ToShard != 0:
		dst = resp.AppendBulk(dst, "smessage")
	default:
		dst = resp.AppendBulk(dst, "message")
	}
	dst = resp.AppendBulk(dst, m.Key)
	if m.Form == message.Opaque {
		return resp.AppendBulk(dst, m.Payload)
	}
	from := len(dst)
	return resp.WrapBulk(m.AppendPayload(dst), from)
}
