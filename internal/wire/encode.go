package wire

import (
	"strconv"
	"time"

	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// Append appends m to dst in the format that subscribers of this variant receive. It implements
// gateway.Encoding, and ignores the name of the subscription, because a connection has only one.
func (v Variant) Append(dst []byte, _ string, m *message.Message) []byte {
	from := len(dst)
	dst = m.AppendJSON(dst, v&Old != 0, v&Prev != 0)
	if v&Base64 != 0 {
		unclosed := dst[:len(dst)-len("}")]
		dst = append(m.AppendBase64(unclosed), '}')
	}
	if v&Bare != 0 {
		return dst
	}
	return resp.WrapBulk(dst, from)
}

// AppendGap appends a gap notice, which tells a resuming client that some of the messages it missed
// no longer exist. The parameter "from" is the ID of the first message that is still available or,
// if there is none, the last ID of the key.
func AppendGap(dst []byte, from int64) []byte {
	dst = strconv.AppendInt(append(dst, "+g "...), from, 10)
	return append(dst, "\r\n"...)
}

// AppendRetry appends a notice that the server is about to close the connection and that the client
// may reconnect after the given delay. The notice is meant for RESP subscribers that subscribed
// with a message ID.
func AppendRetry(dst []byte, after time.Duration) []byte {
	dst = strconv.AppendInt(append(dst, "+r "...), after.Milliseconds(), 10)
	return append(dst, "\r\n"...)
}
