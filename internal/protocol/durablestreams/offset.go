package durablestreams

import (
	"math/rand/v2"
	"strconv"
	"time"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/web"
)

// An offset is sent as the two parts of a message ID, with 16 digits each, so that offsets sort as
// text. The protocol leaves the form open, but its test suite sends 0_0 in this form as the start.
const (
	offsetDigits = 16
	offsetLength = 2*offsetDigits + 1
	idsPerMilli  = int64(time.Millisecond / message.IDTick)
)

func formatOffset(offset int64) string {
	var buf [offsetLength]byte
	return string(appendOffset(buf[:0], offset))
}

func appendOffset(dst []byte, offset int64) []byte {
	return appendPadded(append(appendPadded(dst, offset/idsPerMilli), '_'), offset%idsPerMilli)
}

func appendPadded(dst []byte, n int64) []byte {
	dst = append(dst, "0000000000000000"...)
	for i := len(dst) - 1; n > 0; i, n = i-1, n/10 {
		dst[i] = byte('0' + n%10)
	}
	return dst
}

// parseOffset parses the result of formatOffset, "-1" for the start, or "now" for the end. The
// argument "name" is the parameter or header that the text comes from.
func parseOffset(name, text string) (int64, error) {
	switch {
	case text == "-1":
		return 0, nil
	case text == "now":
		return streams.AtTail, nil
	case len(text) == offsetLength && text[offsetDigits] == '_':
		if offset, err := message.ParseWholeID(text[:offsetDigits] + "-" + text[offsetDigits+1:]); err == nil {
			return offset, nil
		}
	}
	return 0, web.BadParameter("%s is %.50q; it must be -1, now, or a value of %s", name, text, headerNextOffset)
}

// A cursor makes the URL of each live read differ from the previous one, so that no cache answers a
// reader with the same response for ever. It counts intervals since the protocol's epoch.
const (
	cursorEpoch    = 1728432000 // 2024-10-09, in Unix seconds
	cursorInterval = 20         // seconds
	maxCursorJump  = 180        // intervals
)

// nextCursor returns the cursor for a response. It is above the cursor that the client has sent.
func nextCursor(sent string, now time.Time) int64 {
	current := max(now.Unix()-cursorEpoch, 0) / cursorInterval
	if n, err := strconv.ParseUint(sent, 10, 53); err == nil && int64(n) >= current {
		return int64(n) + 1 + rand.Int64N(maxCursorJump)
	}
	return current
}
