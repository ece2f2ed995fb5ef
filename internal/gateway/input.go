package gateway

import "bytes"

// input takes what was read from c. The bytes are the caller's.
func (l *loop) input(c *conn, data []byte) {
	kept := c.in
	if kept != nil {
		*kept = append(*kept, data...)
		data = *kept
	}
	used := l.consume(c, data)
	switch rest := data[used:]; {
	case len(rest) == 0:
		c.in = nil
	case kept != nil:
		*kept = append((*kept)[:0], rest...)
	default:
		in := bytes.Clone(rest)
		c.in = &in
	}
	if c.in != nil || kept != nil {
		l.weigh(c)
	}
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

// unread returns how many bytes of c's input wait to be carried out.
func (c *conn) unread() int {
	if c.in == nil {
		return 0
	}
	return len(*c.in)
}
