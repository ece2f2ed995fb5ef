package web

import (
	"bytes"
	"net/http"
	"strconv"

	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// appendPushed appends the response to an acknowledged push, without the braces:
//
//	"id":"MS-SEQ","stored":true,"subscribers":N[,"duplicate":true]
//
// subscribers is the number of connections that the message was sent to. For a duplicate, the
// response describes the first message with the same idempotency key.
func appendPushed(dst []byte, r *message.Receipt) []byte {
	dst = append(dst, `"id":"`...)
	dst = message.AppendID(dst, r.Mid)
	dst = append(dst, `","stored":`...)
	dst = strconv.AppendBool(dst, r.Stored)
	dst = append(dst, `,"subscribers":`...)
	dst = strconv.AppendInt(dst, int64(r.Subscribers), 10)
	if r.Duplicate {
		dst = append(dst, `,"duplicate":true`...)
	}
	return dst
}

// readOne returns the push of the request body to the key in the path. The body may be text, binary
// or empty.
func (l *listener) readOne(w http.ResponseWriter, r *http.Request) ([]message.Push, badItems, error) {
	key, err := l.keyOf(r.PathValue("key"))
	if err == nil {
		err = checkMark(key)
	}
	if err != nil {
		return nil, nil, err
	}
	q, err := ParseQuery(r, "expire")
	if err != nil {
		return nil, nil, err
	}
	idemKey, err := idemKeyOf(r)
	if err != nil {
		return nil, nil, err
	}
	s := l.cfg.Settings()
	expire := s.DefaultExpire
	if q.Has("expire") {
		if expire, err = parseExpire(q.Get("expire")); err != nil {
			return nil, nil, err
		}
	}
	if err := plain(r); err != nil {
		return nil, nil, err
	}
	body, err := readBody(w, r, "max_message_bytes", s.MaxMessageBytes)
	if err != nil {
		return nil, nil, err
	}
	contentType := r.Header.Get("Content-Type")
	payload, err := decodePayload(body, contentType)
	switch {
	case err != nil && err != errNotSaid:
		return nil, nil, err
	case len(payload) > s.MaxMessageBytes:
		return nil, nil, errLarge("max_message_bytes", s.MaxMessageBytes)
	}
	text := isKnownText(payload, contentType)
	return []message.Push{{Key: key, Payload: payload, Text: text, Expire: expire, IdemKey: idemKey}}, nil, err
}

// plainOne is the event loop's version of readOne. It accepts no query parameter other than expire.
func (l *listener) plainOne(encoded []byte, r *http1.Request) []message.Push {
	s := l.cfg.Settings()
	expire := s.DefaultExpire
	if len(r.Query) > 0 {
		seconds, found := bytes.CutPrefix(r.Query, []byte("expire="))
		asked, err := parseExpire(string(seconds))
		if !found || err != nil {
			return nil
		}
		expire = asked
	}
	key, ok := l.plainKey(encoded)
	idemKey, good := plainIdemKey(r)
	if !ok || !good || checkMark(key) != nil || len(r.Body) > s.MaxMessageBytes {
		return nil
	}
	plain, text := plainPayload(r)
	if !plain {
		return nil
	}
	return []message.Push{{Key: key, Payload: bytes.Clone(r.Body), Text: text, Expire: expire, IdemKey: idemKey}}
}

func (l *listener) answerOne(dst []byte, route string, _ []message.Push, receipts []message.Receipt) ([]byte, reply) {
	if err := receipts[0].Err; err != nil {
		return l.refusal(dst, route, err)
	}
	dst = appendPushed(append(dst, '{'), &receipts[0])
	head := reply{status: http.StatusOK, contentType: jsonV1}
	head.replay(&receipts[0])
	return append(dst, '}'), head
}
