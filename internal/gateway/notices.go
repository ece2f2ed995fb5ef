package gateway

import "gopush/internal/message"

// Notice tells the subscribers of a key that a member has joined or left. Unlike a message, a
// notice has no ID, is not stored, and may be dropped.
type Notice struct {
	Member message.Sender
	Left   bool // the member has left; otherwise it has joined
}

// NoticeEncoding is an Encoding that has a format for joins and leaves.
type NoticeEncoding interface {
	Encoding
	// AppendNotices appends the notices of key to dst, in order. On a WebSocket, the appended bytes
	// are sent as one message. A Prefixed encoding gets no prefix before notices.
	AppendNotices(dst []byte, key string, notices []Notice) []byte
}
