package centrifuge

import (
	"gopush/internal/gateway"
	"gopush/internal/message"
)

var _ gateway.NoticeEncoding = frameJSON

// AppendNotices appends one push for each join or leave. In JSON, a push looks like this:
//
//	{"push":{"channel":"k","join":{"info":{"user":"42","client":"…"}}}}
func (f format) AppendNotices(dst []byte, key string, notices []gateway.Notice) []byte {
	for i := range notices {
		if f.isProtobuf() {
			dst = appendWithLength(dst, encodeNotice(key, &notices[i]))
		} else {
			dst = f.appendJSONNotice(dst, key, &notices[i])
		}
	}
	return dst
}

func (f format) appendJSONNotice(dst []byte, key string, n *gateway.Notice) []byte {
	if f == eventJSON {
		dst = append(dst, "data: "...)
	}
	from, kind := len(dst), `,"join":{"info":`
	if n.Left {
		kind = `,"leave":{"info":`
	}
	dst = message.AppendKey(append(dst, `{"push":{"channel":`...), key)
	dst = appendClientInfo(append(dst, kind...), &n.Member)
	return f.appendSeparator(message.EscapeLineBreaks(append(dst, "}}}"...), from))
}

func encodeNotice(key string, n *gateway.Notice) []byte {
	var notice, push, r encoder
	notice.message(1, frameProtobuf.clientInfo(&n.Member).encode())
	push.text(2, key)
	if n.Left {
		push.message(6, notice)
	} else {
		push.message(5, notice)
	}
	r.message(4, push)
	return r
}
