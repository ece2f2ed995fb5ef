package gateway

import "bytes"

// buffer holds input that is consumed from the front. Consuming it in many small steps costs time
// linear in its size.
type buffer struct {
	data []byte
	used int // bytes at the front of data that have been consumed
}

func newBuffer(b []byte) *buffer { return &buffer{data: bytes.Clone(b)} }

// bytes returns what has not been consumed.
func (b *buffer) bytes() []byte { return b.data[b.used:] }

// consume drops n bytes. It moves the rest to the front only if that is no more than has been
// dropped since the last move.
func (b *buffer) consume(n int) {
	if b.used += n; b.used >= len(b.data)-b.used {
		b.data, b.used = append(b.data[:0], b.bytes()...), 0
	}
}

// size returns how many bytes of memory b holds; nil holds none.
func (b *buffer) size() int {
	if b == nil {
		return 0
	}
	return sizeOfInput + cap(b.data)
}

// unread returns how many bytes of c's input wait to be carried out.
func (c *conn) unread() int {
	if c.in == nil {
		return 0
	}
	return len(c.in.bytes())
}

// input takes what was read from c. The bytes are the caller's.
func (l *loop) input(c *conn, data []byte) {
	kept, before := c.in, c.unread()
	if kept != nil {
		kept.data = append(kept.data, data...)
		data = kept.bytes()
	}
	used := 0
	if !l.awaitsEndOfHead(c, data, before) {
		used = l.consume(c, data)
	}
	switch rest := data[used:]; {
	case len(rest) == 0:
		c.in = nil
	case kept != nil:
		kept.consume(used)
	default:
		c.in = newBuffer(rest)
	}
	if c.in != nil || kept != nil {
		l.weigh(c)
	}
}

// shortHead is up to how many bytes of an HTTP head are searched again whenever more has come.
const shortHead = 1 << 10

// awaitsEndOfHead reports whether b is still an incomplete HTTP head within its limit, given that
// its first known bytes were one. It searches only the new bytes for the end, so that a long head
// that arrives byte by byte is not searched again and again.
func (l *loop) awaitsEndOfHead(c *conn, b []byte, known int) bool {
	if c.state != inHead || known <= shortHead || len(b) > l.g.limits.Load().MaxHeadBytes {
		return false
	}
	const emptyLine = len("\n\r\n")
	if end := bytes.IndexByte(b[known:], '\n'); end < 0 {
		return true
	}
	endsFirstLine := bytes.LastIndexByte(b[:known], '\n') < 0 // then it may turn out not to be HTTP
	return !endsFirstLine && headSize(b[known-emptyLine:]) == 0
}

// consume goes through b command by command and returns how much of it is done with.
func (l *loop) consume(c *conn, b []byte) (used int) {
	for used < len(b) && !c.hasEnded() {
		before := c.state
		n := l.session(c, b[used:])
		if used += n; n == 0 && c.state == before && !c.hasEnded() {
			return used
		}
	}
	return len(b)
}

// session does one thing with b: it returns how many bytes it is done with, or changes c's
// state; neither means that more bytes are needed.
func (l *loop) session(c *conn, b []byte) int {
	switch c.state {
	case announced:
		return l.introduce(c, b)
	case arriving:
		l.arrive(c)
	case queued:
	case handshaking:
		return l.shake(c, b)
	case sniffing:
		l.sniff(c, b)
	case inHead:
		return l.head(c, b)
	case open:
		return l.serve(c, b)
	default: // flushing, lingering
		return len(b)
	}
	return 0
}
