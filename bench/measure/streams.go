package measure

import (
	"bytes"
	"fmt"
	"strconv"

	"gopush/internal/wire/resp"
)

// streamReader is a subscriber that always has one blocking XREAD outstanding, starting after the
// last message it has seen. The first XREAD starts at the beginning of the stream, so no message
// can be missed between subscribing and reading.
type streamReader struct{}

func (s streamReader) hello(key string) []byte { return s.resume(key, 0) }

// resume sends a PING before the XREAD. The immediate reply serves as the confirmation of the
// subscription.
func (s streamReader) resume(key string, id int64) []byte {
	return s.appendPoll(appendCommand(nil, 1, "PING"), key, id)
}

func (streamReader) appendPoll(dst []byte, key string, id int64) []byte {
	dst = appendCommand(dst, 6, "XREAD", "BLOCK", "0", "STREAMS", key)
	return appendID(dst, "", id)
}

func (streamReader) next(buf []byte) (it item, n int, err error) {
	if buf[0] == '+' {
		return item{kind: itemSubscribed}, linesEnd(buf, 1), nil
	}
	r := replyParser{buf: buf}
	r.array(1) // The reply contains one stream.
	r.array(2) // The stream consists of its key and its messages.
	r.bulk()
	messages, n, err := r.messages()
	if n == 0 || err != nil {
		return item{}, 0, err
	}
	if len(messages) == 0 {
		return item{}, 0, fmt.Errorf("an answer to XREAD without a message: %.80q", buf)
	}
	it = messages[0]
	it.more = messages[1:]
	return it, n, nil
}

// streamWriter pushes with XADD.
type streamWriter struct{}

func (streamWriter) hello() []byte { return nil }

func (streamWriter) appendPushes(dst []byte, batch []push) (out []byte, replies int) {
	for _, p := range batch {
		dst = appendCommand(dst, 5, "XADD", p.key, "*", "msg")
		dst = resp.AppendBulk(dst, p.payload)
	}
	return dst, len(batch)
}

// parseReply parses the reply to XADD, which is a message ID.
func (streamWriter) parseReply(buf []byte) (n int, isReply bool, err error) {
	r := replyParser{buf: buf}
	r.bulk()
	n, err = r.result()
	return n, n > 0, err
}

func (streamWriter) appendCountRequest(dst []byte, key string) []byte {
	return appendCommand(dst, 2, "XLEN", key)
}

func (streamWriter) parseCount(buf []byte) (count, n int, err error) {
	r := replyParser{buf: buf}
	count = r.header(':')
	n, err = r.result()
	return count, n, err
}

func (streamWriter) appendPageRequest(dst []byte, key string, id int64, limit int) []byte {
	dst = appendID(appendCommand(dst, 6, "XRANGE", key), "(", id)
	for _, arg := range []string{"+", "COUNT", strconv.Itoa(limit)} {
		dst = resp.AppendBulk(dst, arg)
	}
	return dst
}

func (streamWriter) parsePage(buf []byte) (messages []item, n int, err error) {
	r := replyParser{buf: buf}
	return r.messages()
}

// idsPerMillisecond is the number of message IDs per millisecond, as in message.FormatID.
const idsPerMillisecond = 10_000

// appendID appends prefix and the message ID as one argument.
func appendID(dst []byte, prefix string, id int64) []byte {
	return resp.AppendBulk(dst, fmt.Sprintf("%s%d-%d", prefix, id/idsPerMillisecond, id%idsPerMillisecond))
}

// parseID parses a stream ID of the form MS-SEQ.
func parseID(text []byte) (id int64, err error) {
	before, after, _ := bytes.Cut(text, []byte("-"))
	ms, ok1 := parseDigits(before)
	seq, ok2 := parseDigits(after)
	if !ok1 || !ok2 || seq >= idsPerMillisecond {
		return 0, fmt.Errorf("%.40q where an id is due", text)
	}
	return ms*idsPerMillisecond + seq, nil
}

// replyParser parses a RESP reply from its start. Once the input is incomplete or unexpected, its
// methods return zero values.
type replyParser struct {
	buf        []byte
	at         int   // bytes consumed
	incomplete bool  // the reply is incomplete
	err        error // why the reply is invalid
}

// result returns the length in bytes of the parsed reply. It returns 0 if the reply is incomplete,
// and an error if the reply is invalid.
func (r *replyParser) result() (n int, err error) {
	if r.incomplete || r.err != nil {
		return 0, r.err
	}
	return r.at, nil
}

// messages parses the array of messages that ends the reply. It also returns the length in bytes of
// the whole reply, which is 0 if the reply is incomplete or invalid.
func (r *replyParser) messages() (all []item, n int, err error) {
	count := r.header('*')
	all = make([]item, 0, min(count, len(r.buf)))
	for range count {
		r.array(2) // A message consists of its ID and its fields.
		text := r.bulk()
		r.array(2) // The only field is "msg", whose value is the payload.
		r.bulk()
		payload := r.bulk()
		n, err = r.result()
		if n == 0 || err != nil {
			return nil, 0, err
		}
		id, err := parseID(text)
		if err != nil {
			return nil, 0, err
		}
		all = append(all, item{kind: itemMessage, payload: payload, id: id})
	}
	n, err = r.result()
	return all, n, err
}

// array parses an array header, which must announce the given number of elements.
func (r *replyParser) array(elements int) {
	begin := r.at
	if n := r.header('*'); n != elements && !r.incomplete && r.err == nil {
		r.fail(begin)
	}
}

// bulk parses a bulk string.
func (r *replyParser) bulk() []byte {
	length := r.header('$')
	end := r.at + length + len("\r\n")
	if r.incomplete || r.err != nil || end > len(r.buf) {
		r.incomplete = true
		return nil
	}
	text := r.buf[r.at:][:length]
	r.at = end
	return text
}

// header parses a line that consists of the given RESP type byte and a number, and returns the
// number.
func (r *replyParser) header(kind byte) int {
	length := bytes.IndexByte(r.buf[r.at:], '\n')
	if r.incomplete || r.err != nil || length < 0 {
		r.incomplete = true
		return 0
	}
	line := bytes.TrimSuffix(r.buf[r.at:][:length], []byte("\r"))
	n, ok := int64(0), len(line) > 0 && line[0] == kind
	if ok {
		n, ok = parseDigits(line[1:])
	}
	if !ok || n > maxMessage {
		r.fail(r.at)
		return 0
	}
	r.at += length + 1
	return int(n)
}

func (r *replyParser) fail(at int) { r.err = fmt.Errorf("refused with %.80q", r.buf[at:]) }
