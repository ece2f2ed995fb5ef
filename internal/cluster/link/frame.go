package link

import (
	"strconv"

	"gopush/internal/wire/resp"
)

const crlf = "\r\n"

const (
	commandFrame = '*' // first byte of frames from the dialling end
	pushFrame    = '>' // first byte of frames from the accepting end

	maxElements       = 4096     // maximum number of elements in a frame
	minPayload        = 1 << 20  // payload size that is allowed even if max_message_bytes is lower
	frameSlackBytes   = 64 << 10 // bytes allowed in a frame in addition to the payload
	maxHandshakeBytes = 8 << 10  // maximum size of a frame during the handshake

	maxBatch   = 1024 // maximum number of list items in one frame; longer lists are split
	frameBytes = 64   // approximate size of a frame without its variable elements
	maxDigits  = 20   // length of the longest int64 in decimal, with its sign
	bulkBytes  = 16   // maximum overhead of a RESP bulk string, in bytes
)

// frameLimits returns the frame limits for the given maximum payload size.
func frameLimits(payload int) resp.Limits {
	limit := max(payload, minPayload) + frameSlackBytes
	return resp.Limits{MaxArgs: maxElements, MaxArgBytes: limit, MaxBytes: limit}
}

// handshakeLimits returns the frame limits during the handshake.
func handshakeLimits() resp.Limits {
	return resp.Limits{MaxArgs: 16, MaxArgBytes: maxHandshakeBytes, MaxBytes: maxHandshakeBytes}
}

// appendHeader appends the header of a frame with n elements.
func appendHeader(dst []byte, kind byte, n int) []byte {
	if kind == pushFrame {
		return resp.AppendPush(dst, n)
	}
	return resp.AppendArray(dst, n)
}

// appendBulkHeader appends the header of a bulk string of the given length.
func appendBulkHeader(dst []byte, bytes int) []byte {
	dst = append(dst, '$')
	dst = strconv.AppendInt(dst, int64(bytes), 10)
	return append(dst, crlf...)
}

// appendInt appends v in decimal as a bulk string.
func appendInt(dst []byte, v int64) []byte {
	if 0 <= v && v < 10 {
		return append(dst, '$', '1', '\r', '\n', byte('0'+v), '\r', '\n')
	}
	var digits [maxDigits]byte
	return resp.AppendBulk(dst, strconv.AppendInt(digits[:0], v, 10))
}

// parseNumber parses a decimal number as appendInt writes it. Leading zeros are allowed.
func parseNumber(b []byte) (v int64, ok bool) {
	const safeDigits = 18 // So many digits cannot overflow.
	if len(b) == 0 || len(b) > safeDigits {
		v, err := strconv.ParseInt(string(b), 10, 64)
		return v, err == nil
	}

	digits, isNegative := b, b[0] == '-'
	if isNegative {
		digits = b[1:]
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		v = v*10 + int64(c-'0')
	}
	if isNegative {
		v = -v
	}
	return v, len(digits) > 0
}

// parseNumbers parses the leading words as decimal numbers, one for each pointer in values. It
// reports whether all of these words were valid numbers.
func parseNumbers(words [][]byte, values ...*int64) bool {
	for i, v := range values {
		n, ok := parseNumber(words[i])
		if !ok {
			return false
		}
		*v = n
	}
	return true
}

// toStrings returns a copy of the words of a frame, which stays valid after the next read.
func toStrings(words [][]byte) []string {
	all := make([]string, len(words))
	for i, word := range words {
		all[i] = string(word)
	}
	return all
}
