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
// the monotonic clock.
const (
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
	putDigits(payload[1:][:seqDigits], seq)
	putDigits(payload[keyOffset:][:keyDigits], int64(key))
	putDigits(payload[timeOffset:][:timeDigits], int64(sent))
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
	if len(payload) < MinPayload || payload[0] != '"' {
		return receivedMessage{}, fmt.Errorf("%w: %.200q", errMessage, payload)
	}
	seq, ok1 := parseDigits(payload[1:][:seqDigits])
	key, ok2 := parseDigits(payload[keyOffset:][:keyDigits])
	size, ok3 := parseDigits(payload[sizeOffset:][:sizeDigits])
	sent, ok4 := parseDigits(payload[timeOffset:][:timeDigits])
	if !ok1 || !ok2 || !ok3 || !ok4 || size != int64(len(payload)) {
		return receivedMessage{}, fmt.Errorf("%w: %.200q", errMessage, payload)
	}
	return receivedMessage{seq: seq, key: int(key), sent: time.Duration(sent)}, nil
}

// parseJSON parses {"msg":PAYLOAD,"mid":ID,"gid":0}, where PAYLOAD is a string. See
// docs/reference/protocol.md, "Keys, IDs and payloads". It does not allocate unless it fails.
func parseJSON(text []byte) (payload []byte, id int64, err error) {
	const head, middle, tail = `{"msg":`, `,"mid":`, `,"gid":0`
	if !bytes.HasPrefix(text, []byte(head+`"`)) {
		return nil, 0, fmt.Errorf("%w: %.200q", errMessage, text)
	}
	rest := text[len(head):]
	end := 2 + bytes.IndexByte(rest[1:], '"')
	payload, rest = rest[:end], rest[end:]
	number, _, found := bytes.Cut(bytes.TrimPrefix(rest, []byte(middle)), []byte(tail))
	id, ok := parseDigits(number)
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
