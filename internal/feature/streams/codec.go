package streams

import (
	"encoding/binary"
	"errors"
	"time"
)

var errMalformed = errors.New("the state of the stream cannot be read: it is damaged, or was written by a later version of gopush")

// A codec writes or reads a sequence of varints and strings. Each type lists its fields once, for
// both directions. A reader ignores what follows the fields that it knows, so later versions can
// add some.
type codec struct {
	isReading bool
	out       []byte
	in        string // the rest of the input; the strings that are read share its memory
	failed    bool
}

func (c *codec) err() error {
	if c.failed {
		return errMalformed
	}
	return nil
}

func (c *codec) number[T ~int64 | ~int | ~uint8](v *T) {
	if !c.isReading {
		c.out = binary.AppendVarint(c.out, int64(*v))
		return
	}
	value, n := binary.Varint([]byte(c.in[:min(len(c.in), binary.MaxVarintLen64)]))
	if n <= 0 {
		c.failed = true
		return
	}
	*v, c.in = T(value), c.in[n:]
}

func (c *codec) text(s *string) {
	n := len(*s)
	c.number(&n)
	switch {
	case !c.isReading:
		c.out = append(c.out, *s...)
	case n < 0 || n > len(c.in):
		c.failed = true
	default:
		*s, c.in = c.in[:n], c.in[n:]
	}
}

// flags handles up to six booleans in one byte.
func (c *codec) flags(flags ...*bool) {
	bits := 0
	for i, f := range flags {
		if *f {
			bits |= 1 << i
		}
	}
	c.number(&bits)
	if c.isReading {
		for i, f := range flags {
			*f = bits&(1<<i) != 0
		}
	}
}

// time handles a time to the millisecond. Times up to the start of 1970 become its first
// millisecond.
func (c *codec) time(t *time.Time) {
	var milli int64
	if !t.IsZero() {
		milli = max(t.UnixMilli(), 1)
	}
	c.number(&milli)
	if c.isReading && milli != 0 {
		*t = time.UnixMilli(milli)
	}
}

// duration handles a duration to the millisecond.
func (c *codec) duration(d *time.Duration) {
	milli := d.Milliseconds()
	c.number(&milli)
	if c.isReading {
		*d = time.Duration(milli) * time.Millisecond
	}
}

// length encodes or decodes the length of a list. Decoding also allocates the list.
func (c *codec) length[T any](list *[]T) {
	n := len(*list)
	c.number(&n)
	switch {
	case !c.isReading || n == 0:
	case n < 0 || n > len(c.in):
		c.failed = true
	default:
		*list = make([]T, n)
	}
}

func (s *Settings) code(c *codec) {
	c.text(&s.ContentType)
	c.flags(&s.HasTTL)
	c.duration(&s.TTL)
	c.time(&s.ExpiresAt)
	c.duration(&s.WriterTimeout)
}

func (o *Origin) code(c *codec) {
	c.text(&o.Key)
	if o.Key != "" {
		c.number(&o.ID)
		c.number(&o.Offset)
		c.number(&o.SubOffset)
	}
}

func (p *Producer) code(c *codec) {
	c.text(&p.ID)
	if p.ID != "" {
		c.number(&p.Epoch)
		c.number(&p.Seq)
	}
}

// code handles all fields but Tail, which follows from the message that carries the state.
func (s *State) code(c *codec) {
	s.Settings.code(c)
	c.number(&s.ID)
	// Lost is stored as Abandoned with a flag.
	ending, isLost := min(s.Ending, Abandoned), s.Ending == Lost
	c.number(&ending)
	c.number(&s.Size)
	c.number(&s.Appends)
	c.time(&s.Written)
	c.duration(&s.Lifetime)
	s.Origin.code(c)
	c.flags(&s.IsDeleted, &isLost)
	if isLost {
		ending = Lost
	}
	s.Ending = ending
}
