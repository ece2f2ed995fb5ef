package demo

import "bytes"

// Counts describes what one or more clients have received.
type Counts struct {
	Delivered  int // distinct lines that were received
	Lost       int // lines that were never received
	Duplicated int // messages that duplicated a received line
	OutOfOrder int // lines that arrived after a later line
	Altered    int // messages that match no pushed line
}

// Add adds the counts of another client.
func (c *Counts) Add(o Counts) {
	c.Delivered += o.Delivered
	c.Lost += o.Lost
	c.Duplicated += o.Duplicated
	c.OutOfOrder += o.OutOfOrder
	c.Altered += o.Altered
}

// Tally compares each message that one client receives with the pushed lines, by number and text.
type Tally struct {
	pushed   [][]byte // payload of each line; shared, never changed
	received []bool   // for each line, whether it was received
	next     int      // the line after the highest received line
	counts   Counts   // all counts except Lost
}

// NewTally returns a Tally for a client that should receive each of the given payloads once and in
// order. The caller must not modify the payloads afterwards.
func NewTally(pushed [][]byte) *Tally {
	return &Tally{pushed: pushed, received: make([]bool, len(pushed))}
}

// Record counts a message. It returns the message's line number, or -1 if it matches no line, and
// reports whether the line is received for the first time.
func (t *Tally) Record(payload []byte) (line int, isNew bool) {
	line, known := t.find(payload)
	switch {
	case !known:
		t.counts.Altered++
		return -1, false
	case t.received[line]:
		t.counts.Duplicated++
		return line, false
	case line < t.next:
		t.counts.OutOfOrder++
	default:
		t.next = line + 1
	}
	t.received[line] = true
	t.counts.Delivered++
	return line, true
}

// find returns the number of the line that has exactly this payload.
func (t *Tally) find(payload []byte) (line int, known bool) {
	if t.next < len(t.pushed) && bytes.Equal(payload, t.pushed[t.next]) {
		return t.next, true // the expected line, found without parsing
	}
	line, ok := lineOf(payload)
	return line, ok && line < len(t.pushed) && bytes.Equal(payload, t.pushed[line])
}

// Counts returns the counts so far. Lines that have not arrived yet count as lost.
func (t *Tally) Counts() Counts {
	c := t.counts
	c.Lost = len(t.pushed) - c.Delivered
	return c
}
