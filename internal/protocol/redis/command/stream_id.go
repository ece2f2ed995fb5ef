package command

import (
	"bytes"
	"math"
	"strconv"
	"time"

	"gopush/internal/message"
)

const (
	textBadID    = "ERR Invalid stream ID specified as stream command argument"
	textBadStart = "ERR invalid start ID for the interval"
	textBadEnd   = "ERR invalid end ID for the interval"
	textNoNumber = "ERR value is not an integer or out of range"
)

// seqsPerMilli is the number of sequence numbers per millisecond.
const seqsPerMilli = 10000

// maxIDBytes is the length of the longest ID that Redis accepts, including leading zeros.
const maxIDBytes = 127

// streamID is a Redis stream ID, which can be any pair of numbers. It corresponds to the message ID
// ms*10000+seq if seq is below 10000.
type streamID struct{ ms, seq uint64 }

// maxStreamID returns the highest stream ID.
func maxStreamID() streamID { return streamID{math.MaxUint64, math.MaxUint64} }

// parseID parses MS-SEQ, MS-*, MS, or a message ID written as a single number. For MS alone, the
// sequence number is defaultSeq. anySeq is true for MS-*.
func parseID(arg []byte, defaultSeq uint64) (id streamID, anySeq, ok bool) {
	if len(arg) > maxIDBytes {
		return id, false, false
	}
	head, tail, found := bytes.Cut(arg, []byte{'-'})
	id.ms, ok = parseUint(head)
	if !ok {
		return id, false, false
	}
	msgID, isWhole := message.IDFromNumber(id.ms)
	switch {
	case !found && isWhole:
		id = streamID{uint64(msgID) / seqsPerMilli, uint64(msgID) % seqsPerMilli}
	case !found:
		id.seq = defaultSeq
	case string(tail) == "*":
		return id, true, true
	default:
		id.seq, ok = parseUint(tail)
	}
	return id, false, ok
}

// parseOneID parses an argument that must name exactly one ID, so MS-* is invalid.
func parseOneID(arg []byte) (streamID, bool) {
	id, anySeq, ok := parseID(arg, 0)
	return id, ok && !anySeq
}

// parseBound parses one bound of a range: an ID, - or +. If the ID is preceded by "(", the bound is
// exclusive. problem is the error reply, or "".
func parseBound(arg []byte, defaultSeq uint64) (id streamID, exclusive bool, problem string) {
	if len(arg) > 1 && arg[0] == '(' {
		arg, exclusive = arg[1:], true
	}
	switch {
	case exclusive:
	case string(arg) == "-":
		return id, false, ""
	case string(arg) == "+":
		return maxStreamID(), false, ""
	}
	id, anySeq, ok := parseID(arg, defaultSeq)
	if !ok || anySeq {
		return id, false, textBadID
	}
	return id, exclusive, ""
}

// parseFrom parses the start of a range and returns the lowest message ID in the range.
func parseFrom(arg []byte) (msgID int64, problem string) {
	id, exclusive, problem := parseBound(arg, 0)
	switch {
	case problem != "":
		return 0, problem
	case exclusive && id == maxStreamID():
		return 0, textBadStart
	case exclusive:
		return id.after(), ""
	}
	return id.ceil(), ""
}

// parseTo parses the end of a range and returns the highest message ID in the range.
func parseTo(arg []byte) (msgID int64, problem string) {
	id, exclusive, problem := parseBound(arg, math.MaxUint64)
	switch {
	case problem != "":
		return 0, problem
	case exclusive && id == streamID{}:
		return 0, textBadEnd
	case exclusive:
		return id.ceil() - 1, ""
	}
	return id.floor(), ""
}

// floor returns the highest message ID that is not above id.
func (id streamID) floor() int64 {
	if id.ms > math.MaxInt64/seqsPerMilli {
		return math.MaxInt64
	}
	return int64(min(id.ms*seqsPerMilli+min(id.seq, seqsPerMilli-1), math.MaxInt64))
}

// position returns the position of a consumer group that has read everything up to id. The result
// is always below the maximum message ID.
func (id streamID) position() int64 { return min(id.floor(), math.MaxInt64-1) }

// ceil returns the lowest message ID that is not below id, capped at the maximum message ID.
func (id streamID) ceil() int64 {
	if id.seq >= seqsPerMilli {
		return id.after()
	}
	return id.floor()
}

// after returns the lowest message ID above id, capped at the maximum message ID.
func (id streamID) after() int64 {
	msgID := id.floor()
	if msgID < math.MaxInt64 {
		msgID++
	}
	return msgID
}

// messageID converts id to a message ID, and reports whether the conversion is exact.
func (id streamID) messageID() (int64, bool) {
	msgID := id.floor()
	return msgID, id == streamID{uint64(msgID) / seqsPerMilli, uint64(msgID) % seqsPerMilli}
}

// parseUint parses a part of an ID as Redis does. It allows a plus sign and leading zeros.
func parseUint(arg []byte) (uint64, bool) {
	if len(arg) > 1 && arg[0] == '+' {
		arg = arg[1:]
	}
	if len(arg) == 0 {
		return 0, false
	}
	var v uint64
	for _, b := range arg {
		digit := uint64(b - '0')
		if b < '0' || b > '9' || v > (math.MaxUint64-digit)/10 {
			return 0, false
		}
		v = v*10 + digit
	}
	return v, true
}

// parseInt parses a numeric option as Redis does. It rejects a plus sign and leading zeros.
func parseInt(arg []byte) (int64, bool) {
	digits := bytes.TrimPrefix(arg, []byte{'-'})
	if len(digits) == 0 || len(arg) > 20 || digits[0] < '0' || digits[0] == '0' && len(arg) > 1 {
		return 0, false
	}
	v, err := strconv.ParseInt(string(arg), 10, 64)
	return v, err == nil
}

// parseCount parses the value of COUNT. A negative value counts as 0.
func parseCount(arg []byte) (count int, ok bool) {
	v, ok := parseInt(arg)
	return int(min(max(v, 0), math.MaxInt)), ok
}

// milliseconds converts v milliseconds to a duration, clamped between 0 and the longest duration.
func milliseconds(v int64) time.Duration {
	return time.Duration(min(max(v, 0), math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}
