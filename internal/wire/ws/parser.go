package ws

import "unicode/utf8"

// Message is a complete message or a control frame received from the peer.
type Message struct {
	Op      Op     // Text, Binary, Close, Ping or Pong; Continuation means no message yet
	Payload []byte // the decompressed data; nil for Close; valid until the next call of Next
	Code    int    // the code of a Close frame; CloseNoStatus if the frame had none
	Reason  string // the reason of a Close frame
}

// Assembly holds the fragments of a message whose final fragment has not arrived yet. The caller
// keeps it for each connection between calls of Next. A nil *Assembly means that no fragmented
// message is in progress.
type Assembly struct {
	op         Op
	compressed bool
	data       []byte // the payload so far; at most Parser.MaxMessage bytes
}

// Size returns the approximate memory use of the fragments, in bytes.
func (a *Assembly) Size() int {
	const overhead = 48 // an allowance for the Assembly itself
	return cap(a.data) + overhead
}

// received returns the number of payload bytes received so far.
func (a *Assembly) received() int {
	if a == nil {
		return 0
	}
	return len(a.data)
}

// add appends a fragment other than the final one. If the receiver is nil, add begins a new
// message.
func (a *Assembly) add(h header, payload []byte) *Assembly {
	if a == nil {
		a = &Assembly{op: h.op, compressed: h.compressed}
	}
	a.data = append(a.data, payload...)
	return a
}

// finish returns the message whose final fragment is payload. If the receiver is nil, payload is
// the whole message.
func (a *Assembly) finish(h header, payload []byte) (op Op, compressed bool, data []byte) {
	if a == nil {
		return h.op, h.compressed, payload
	}
	return a.op, a.compressed, append(a.data, payload...)
}

// Parser parses WebSocket messages. It holds only scratch buffers, so an event loop uses one Parser
// for all its connections. The zero value rejects every message that is not empty.
type Parser struct {
	MaxMessage int  // maximum bytes in a message, both before and after inflating
	Client     bool // the peer is a server, so its frames are not masked

	// KeepStart delays the error for an oversized message until MaxMessage bytes of the message
	// have arrived. The error then holds these bytes in CloseError.Start.
	KeepStart bool

	inflater inflater
}

// Next parses the frame at the start of buf, unmasks it in place, and returns its length n. The
// parameter "part" must be the *Assembly that the previous call for the same connection returned.
// The parameter "deflate" says whether permessage-deflate was negotiated.
//
//   - If n is 0, the frame is incomplete. Call again when more bytes have been appended to buf.
//   - If msg.Op is Continuation, the frame was a fragment of a message that is still incomplete.
//   - Otherwise msg is a complete message or a control frame, and its Payload may alias buf.
//
// Control frames may appear between the fragments of a message. Any error is a *CloseError, after
// which no more input from the connection can be parsed.
func (p *Parser) Next(buf []byte, part *Assembly, deflate bool) (msg Message, n int, next *Assembly, err error) {
	h, err := p.parseHeader(buf, part, deflate)
	if err != nil {
		return Message{}, 0, nil, err
	}
	n = h.size + h.length
	if h.size == 0 || len(buf) < n {
		return Message{}, 0, part, nil
	}
	payload := buf[h.size:n:n]
	if h.masked {
		applyMask(payload, h.mask)
	}

	switch {
	case h.op.isControl():
		msg, err = parseControl(h.op, payload)
		next = part
	case h.isCutOff:
		err = p.cutOffError(part.finish(h, payload))
	case h.fin:
		msg, err = p.finishMessage(part.finish(h, payload))
	default:
		next = part.add(h, payload)
	}
	if err != nil {
		return Message{}, 0, nil, err
	}
	return msg, n, next, nil
}

func parseControl(op Op, payload []byte) (msg Message, err error) {
	if op != Close {
		return Message{Op: op, Payload: payload}, nil
	}
	msg.Op = Close
	msg.Code, msg.Reason, err = parseClose(payload)
	return msg, err
}

// finishMessage inflates and validates a complete payload and returns it as a Message.
func (p *Parser) finishMessage(op Op, compressed bool, data []byte) (msg Message, err error) {
	if compressed {
		data, err = p.inflater.inflate(data, p.MaxMessage)
		if err != nil {
			return Message{}, err
		}
		if len(data) > p.MaxMessage {
			return Message{}, p.tooBigWithStart(data)
		}
	}
	if op == Text && !utf8.Valid(data) {
		return Message{}, &CloseError{Code: CloseInvalidData, Reason: "text is not UTF-8"}
	}
	return Message{Op: op, Payload: data}, nil
}

// cutOffError returns the error for a message of which only the given data fits into MaxMessage.
func (p *Parser) cutOffError(_ Op, compressed bool, data []byte) error {
	if compressed {
		data = p.inflater.inflateStart(data, p.MaxMessage)
	}
	return p.tooBigWithStart(data)
}

// tooBigWithStart returns the error for an oversized message that has the given beginning.
func (p *Parser) tooBigWithStart(start []byte) error {
	err := tooBigError(p.MaxMessage)
	if p.KeepStart {
		err.Start = start
	}
	return err
}
