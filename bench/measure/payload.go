package measure

import (
	"bytes"
	"errors"
	"fmt"
	"time"
)

// A payload is a JSON string of the requested size, which every protocol delivers unchanged:
//
//	"SEQUENCE KEY SIZE SENT xxxx…"    with 10, 7, 7 and 19 digits
//
// KEY is the number of the key and SIZE is the payload size in bytes. They reveal misrouted and
// truncated messages. SENT is the time at which the message was sent or was due, in nanoseconds of
// the monotonic clock. If the Content is an object, its first field has such a string, the stamp.
const (
	objectStart = "{" + stampName

	seqDigits  = 10
	keyDigits  = 7
	sizeDigits = 7
	timeDigits = 19

	keyOffset     = 1 + seqDigits + 1
	sizeOffset    = keyOffset + keyDigits + 1
	timeOffset    = sizeOffset + sizeDigits + 1
	paddingOffset = timeOffset + timeDigits + 1

	// MinPayload is the size in bytes of the smallest payload, its quotes included.
	MinPayload = paddingOffset + len(`"`)
)

// newPayload returns a payload of size bytes, which must be at least MinPayload. Call stamp to fill
// in its fields.
func newPayload(size int) []byte {
	p := bytes.Repeat([]byte{'x'}, size)
	p[0], p[size-1] = '"', '"'
	p[keyOffset-1], p[sizeOffset-1], p[timeOffset-1], p[paddingOffset-1] = ' ', ' ', ' ', ' '
	putDigits(p[sizeOffset:][:sizeDigits], int64(size))
	return p
}

// stamp writes the number of the key, the sequence number and the time into a payload.
func stamp(payload []byte, key int, seq int64, sent time.Duration) {
	payload = stampAndRest(payload)
	putDigits(payload[1:][:seqDigits], seq)
	putDigits(payload[keyOffset:][:keyDigits], int64(key))
	putDigits(payload[timeOffset:][:timeDigits], int64(sent))
}

// stampAndRest returns a payload from the start of its stamp.
func stampAndRest(payload []byte) []byte { return bytes.TrimPrefix(payload, []byte(objectStart)) }

// cutPayload returns the payload at the start of text. It takes the length from the stamp, so that
// subscribers need not scan large messages.
func cutPayload(text []byte) (payload, rest []byte, ok bool) {
	fields := stampAndRest(text)
	if len(fields) < MinPayload || fields[0] != '"' {
		return nil, nil, false
	}
	size, ok := parseDigits(fields[sizeOffset:][:sizeDigits])
	if !ok || size > int64(len(text)) {
		return nil, nil, false
	}
	return text[:size], text[size:], true
}

// putDigits writes n to dst in decimal, with leading zeros.
func putDigits(dst []byte, n int64) {
	for i := len(dst) - 1; i >= 0; i-- {
		dst[i] = byte('0' + n%10)
		n /= 10
	}
}

// receivedMessage holds the fields of a received message.
type receivedMessage struct {
	seq  int64
	key  int // number of the key that it was pushed to
	sent time.Duration
	id   int64 // message ID; 0 if the protocol has no IDs
}

// errMessage means that a received message does not match what the measurement pushed.
var errMessage = errors.New("not a message of this measurement")

// parsePayload parses the fields that stamp wrote into a payload. It does not allocate unless it
// fails.
func parsePayload(payload []byte) (a receivedMessage, err error) {
	if _, rest, ok := cutPayload(payload); !ok || len(rest) > 0 {
		return receivedMessage{}, fmt.Errorf("%w: %.200q", errMessage, payload)
	}
	fields := stampAndRest(payload)
	seq, ok1 := parseDigits(fields[1:][:seqDigits])
	key, ok2 := parseDigits(fields[keyOffset:][:keyDigits])
	sent, ok3 := parseDigits(fields[timeOffset:][:timeDigits])
	if !ok1 || !ok2 || !ok3 {
		return receivedMessage{}, fmt.Errorf("%w: %.200q", errMessage, payload)
	}
	return receivedMessage{seq: seq, key: int(key), sent: time.Duration(sent)}, nil
}

// parseJSON parses {"msg":PAYLOAD,"mid":ID,"gid":0}. See docs/reference/protocol.md, "Keys, IDs and
// payloads". It does not allocate unless it fails.
func parseJSON(text []byte) (payload []byte, id int64, err error) {
	const head, middle, tail = `{"msg":`, `,"mid":`, `,"gid":0`
	rest, hasHead := bytes.CutPrefix(text, []byte(head))
	payload, rest, ok := cutPayload(rest)
	rest, hasMiddle := bytes.CutPrefix(rest, []byte(middle))
	if !hasHead || !ok || !hasMiddle {
		return nil, 0, fmt.Errorf("%w: %.200q", errMessage, text)
	}
	number, _, found := bytes.Cut(rest, []byte(tail))
	id, ok = parseDigits(number)
	if !found || !ok {
		return nil, 0, fmt.Errorf("%w: %.200q", errMessage, text)
	}
	return payload, id, nil
}

// parseDigits parses a decimal number of at most 19 digits and reports whether text is such a
// number.
func parseDigits(text []byte) (n int64, ok bool) {
	for _, c := range text {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, len(text) > 0 && len(text) <= timeDigits
}
