package sse

import (
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// noticeName returns the name of the event for n.
func noticeName(n *gateway.Notice) string {
	if n.Left {
		return "leave"
	}
	return "join"
}

// appendNotice appends a join or a leave as a JSON object, without a newline:
//
//	{"join":{"user":"42","client":"…"},"key":"hello"}
func appendNotice(dst []byte, key string, n *gateway.Notice) []byte {
	from := len(dst)
	dst = append(append(append(dst, `{"`...), noticeName(n)...), `":`...)
	dst = message.AppendKey(append(n.Member.AppendJSON(dst), `,"key":`...), key)
	return message.EscapeLineBreaks(append(dst, '}'), from)
}

// AppendNotices implements gateway.NoticeEncoding. The events have no ID, so they do not change the
// position from which a browser resumes.
func (eventFormat) AppendNotices(dst []byte, key string, notices []gateway.Notice) []byte {
	for i := range notices {
		dst = append(append(append(dst, "event: "...), noticeName(&notices[i])...), "\ndata: "...)
		dst = append(appendNotice(dst, key, &notices[i]), "\n\n"...)
	}
	return dst
}

// AppendNotices implements gateway.NoticeEncoding.
func (lineFormat) AppendNotices(dst []byte, key string, notices []gateway.Notice) []byte {
	for i := range notices {
		dst = append(appendNotice(dst, key, &notices[i]), '\n')
	}
	return dst
}
