package command

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"gopush/internal/access/quota"
	"gopush/internal/message"
	"gopush/internal/wire/resp"
)

// reply builds a reply in RESP2 or RESP3. To write an aggregate, write its header and then each
// element.
type reply struct {
	dst   []byte // the buffer that the reply is appended to
	resp3 bool   // use RESP3 instead of RESP2
}

// error writes an error. The text must begin with an error code, such as "ERR".
func (r *reply) error(text string) { r.dst = resp.AppendError(r.dst, text) }

func (r *reply) errorf(format string, args ...any) { r.error(fmt.Sprintf(format, args...)) }

func (r *reply) simple(text string) { r.dst = resp.AppendSimple(r.dst, text) }

func (r *reply) ok() { r.dst = append(r.dst, "+OK\r\n"...) }

func (r *reply) bulk(data []byte) { r.dst = resp.AppendBulk(r.dst, data) }

// text writes a bulk string.
func (r *reply) text(text string) { r.dst = resp.AppendBulk(r.dst, text) }

// id writes a message ID as a stream ID, MS-SEQ.
func (r *reply) id(msgID int64) {
	var id [24]byte
	r.bulk(message.AppendID(id[:0], msgID))
}

func (r *reply) int(v int64) { r.dst = resp.AppendInt(r.dst, v) }

// number writes v as a bulk string.
func (r *reply) number(v int64) {
	var digits [20]byte
	r.bulk(strconv.AppendInt(digits[:0], v, 10))
}

// null writes a null in place of a string.
func (r *reply) null() {
	if r.resp3 {
		r.dst = resp.AppendNull(r.dst)
		return
	}
	r.dst = resp.AppendNullBulk(r.dst)
}

// nullArray writes a null in place of an array.
func (r *reply) nullArray() {
	if r.resp3 {
		r.dst = resp.AppendNull(r.dst)
		return
	}
	r.dst = resp.AppendNullArray(r.dst)
}

// array writes the header of an array of n elements.
func (r *reply) array(n int) { r.dst = resp.AppendArray(r.dst, n) }

// mapHeader writes the header of a map of n pairs. In RESP2, that is an array of 2n elements.
func (r *reply) mapHeader(n int) {
	if r.resp3 {
		r.dst = resp.AppendMap(r.dst, n)
		return
	}
	r.array(2 * n)
}

// set writes the header of a set of n elements. In RESP2, that is an array.
func (r *reply) set(n int) {
	if r.resp3 {
		r.dst = resp.AppendSet(r.dst, n)
		return
	}
	r.array(n)
}

// push writes the header of an out-of-band push of n elements. In RESP2, that is an array.
func (r *reply) push(n int) {
	if r.resp3 {
		r.dst = resp.AppendPush(r.dst, n)
		return
	}
	r.array(n)
}

// verbatim writes human-readable text: a verbatim string in RESP3, and a bulk string in RESP2.
func (r *reply) verbatim(text string) {
	if r.resp3 {
		r.dst = resp.AppendVerbatim(r.dst, "txt", text)
		return
	}
	r.text(text)
}

// errorReply writes the error reply for a failed push, read or subscription. Commands with error
// codes of their own, such as NOGROUP, must check for those errors first.
func (r *reply) errorReply(err error) { r.error(errorText(err)) }

// errorText returns the error reply for err. It omits the details of store failures, including
// addresses, because any client may see the reply. Those details belong in the node's log.
func errorText(err error) string {
	switch {
	case errors.Is(err, message.ErrIDTooLow):
		return "ERR The ID specified in XADD is equal or smaller than the target stream top item"
	case errors.Is(err, message.ErrToken), errors.Is(err, message.ErrUnknownKey):
		return "NOPERM this user has no permissions to access one of the keys used as arguments"
	case errors.Is(err, message.ErrStream):
		return "WRONGTYPE " + message.ErrStream.Error()
	// A full Redis uses the same code.
	case errors.Is(err, quota.ErrReserve):
		return "OOM the rest of the store is reserved for backends, try again later"
	case errors.Is(err, quota.ErrShare), errors.Is(err, quota.ErrTotal):
		return "OOM " + err.Error()
	case errors.Is(err, message.ErrUnreachable):
		return "ERR nothing was done, try again later: " + message.ErrUnreachable.Error()
	case errors.Is(err, message.ErrUnavailable):
		return "ERR nothing was done, try again later: " + message.ErrUnavailable.Error()
	case errors.Is(err, message.ErrUnknown):
		return "ERR it may or may not have been done, look before trying again: " + message.ErrUnknown.Error()
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return "ERR not answered in time, try again later"
	}
	return "ERR " + err.Error()
}
