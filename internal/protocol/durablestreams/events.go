package durablestreams

import (
	"bytes"
	"encoding/base64"
	"strconv"
	"strings"

	"gopush/internal/feature/streams"
)

// format says how the data of a stream is sent.
type format uint8

const (
	binaryFormat format = iota // Server-Sent Events carry it as Base64
	textFormat
	jsonFormat
)

func formatOf(s *streams.Settings) format {
	switch {
	case s.IsJSON():
		return jsonFormat
	case strings.HasPrefix(strings.ToLower(s.ContentType), "text/"):
		return textFormat
	}
	return binaryFormat
}

// appendDataEvent appends the Server-Sent Event for some data of a stream.
func (f format) appendDataEvent(dst, data []byte) []byte {
	dst = append(dst, "event: data\ndata:"...)
	switch f {
	case binaryFormat:
		dst = base64.StdEncoding.AppendEncode(dst, data)
	case jsonFormat:
		dst = append(appendLines(append(dst, '['), jsonValues(data)), ']')
	default:
		dst = appendLines(dst, data)
	}
	return append(dst, "\n\n"...)
}

// appendLines appends text to a line that begins with "data:", and starts another such line at each
// line break. So no text can end the event.
func appendLines(dst, text []byte) []byte {
	for {
		if len(text) > 0 && text[0] == ' ' {
			dst = append(dst, ' ') // Clients remove one space after the colon.
		}
		end := bytes.IndexAny(text, "\r\n")
		if end < 0 {
			return append(dst, text...)
		}
		dst = append(append(dst, text[:end]...), "\ndata:"...)
		if bytes.HasPrefix(text[end:], []byte("\r\n")) {
			end++
		}
		text = text[end+1:]
	}
}

// appendControlEvent appends the event that tells a reader its position.
func (p position) appendControlEvent(dst []byte, cursor int64) []byte {
	dst = appendOffset(append(dst, "event: control\ndata:{\"streamNextOffset\":\""...), p.offset)
	if p.ending == streams.Open {
		dst = append(strconv.AppendInt(append(dst, `","streamCursor":"`...), cursor, 10), '"')
	} else {
		dst = append(dst, `","streamClosed":true`...)
	}
	if reason := closedReason(p.ending); reason != "" {
		dst = append(append(append(dst, `,"streamClosedReason":"`...), reason...), '"')
	}
	if p.isUpToDate {
		dst = append(dst, `,"upToDate":true`...)
	}
	return append(dst, "}\n\n"...)
}
