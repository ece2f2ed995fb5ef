package streams

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
)

// These limits apply if Limits has none.
const (
	defaultMaxProducers = 100
	defaultMaxForks     = 100
)

// A change applies one request to the record of a stream. It does no I/O.
type change struct {
	request
	limits Limits
	now    time.Time
	// isFirstLook means that the stream is new to its owner, or that the last request has failed.
	// The writer may not have had its turn yet, so the stream is not closed as abandoned.
	isFirstLook bool

	record   record             // a copy, which apply changes
	kind     message.StreamKind // the message to store; NoStream if the request changes nothing
	producer Producer           // becomes Result.Producer
}

// condition is the state of a key before a request.
type condition uint8

const (
	absent condition = iota
	alive
	expired
)

// apply changes c.record as the request asks, and sets c.kind. An error means that the request is
// refused.
func (c *change) apply(cond condition) error {
	r := &c.record
	switch {
	case max(len(c.settings.ContentType), len(c.seq), len(c.request.producer.ID)) > MaxTextBytes:
		return fmt.Errorf("%w: a content type, a sequence value and a producer's ID may have %d bytes each", ErrInvalid, MaxTextBytes)
	case cond == absent && c.op == opCreate:
		return c.create()
	case cond == absent:
		return ErrNotFound
	case c.op == opRemoveFork:
		c.removeFork(cond)
		return nil
	case cond == expired && !r.IsDeleted && (c.op == opCheck || c.op == opCreate && !r.hasForks):
		c.delete()
		return nil
	case cond == expired || r.IsDeleted:
		return r.goneError()
	}
	switch c.op {
	case opCreate:
		return c.checkSameSettings()
	case opAppend:
		return c.append()
	case opStop:
		c.end(Stopped)
	case opDelete:
		c.delete()
	case opCheck:
		if r.isAbandoned(c.now) && !c.isFirstLook {
			c.end(Abandoned)
		}
	case opAddFork:
		return c.addFork()
	default:
		return fmt.Errorf("%w: unknown operation %d", ErrInvalid, c.op)
	}
	return nil
}

// goneError returns the error for a stream that is deleted or has expired.
func (r *record) goneError() error {
	if r.hasForks {
		return ErrDeleted
	}
	return ErrNotFound
}

func (c *change) create() error {
	if s := &c.settings; s.TTL < 0 || s.WriterTimeout < 0 || s.HasTTL && !s.ExpiresAt.IsZero() {
		return fmt.Errorf("%w: a stream has either a TTL or an expiry time, and no negative durations", ErrInvalid)
	}
	c.record = record{
		Settings: c.settings, Lifetime: c.lifetime, Origin: c.origin, Tail: c.origin.Offset,
		nonce: c.fork.nonce, depth: c.depth,
	}
	return c.write(message.StreamBegin)
}

func (c *change) checkSameSettings() error {
	r, s := &c.record, &c.settings
	differs := ""
	switch {
	case r.Origin != c.origin:
		differs = "the stream or the offset from which it is forked"
	case !isSameType(r.ContentType, s.ContentType):
		differs = "its content type"
	case r.HasTTL != s.HasTTL || r.TTL != s.TTL || !r.ExpiresAt.Equal(s.ExpiresAt):
		differs = "its TTL or expiry time"
	case r.IsClosed() != c.close:
		differs = "whether it is closed"
	default:
		return nil
	}
	return fmt.Errorf("%w: it differs in %s", ErrExists, differs)
}

func (c *change) append() error {
	r, p := &c.record, c.request.producer
	isKnown := false
	if p.ID != "" {
		c.producer, isKnown = r.producer(p.ID)
	}
	switch {
	case len(c.payload) == 0 && !c.close:
		return fmt.Errorf("%w: an append needs data, unless it closes the stream", ErrInvalid)
	case p.Epoch < 0 || p.Seq < 0:
		return fmt.Errorf("%w: a producer's epoch and sequence number must not be negative", ErrInvalid)
	case p.Epoch < c.producer.Epoch:
		return fmt.Errorf("%w: %d is below %d", ErrStaleEpoch, p.Epoch, c.producer.Epoch)
	case r.IsClosed():
		return c.appendToClosed()
	case len(c.payload) > 0 && !isSameType(r.ContentType, c.settings.ContentType):
		return fmt.Errorf("%w, which is %s", ErrContentType, r.ContentType)
	}
	if p.ID != "" {
		if isNew, err := c.checkProducer(isKnown); !isNew {
			return err
		}
		r.setWriter(p)
		r.closedByWriter = c.close
	}
	if c.seq != "" && c.seq <= r.seq {
		return fmt.Errorf("%w, which is %q", ErrSeq, r.seq)
	}
	r.seq, c.producer = cmp.Or(c.seq, r.seq), p
	return c.write(message.StreamNext)
}

// appendToClosed refuses an append, unless it only repeats the closing.
func (c *change) appendToClosed() error {
	r, p := &c.record, c.request.producer
	if p.ID == "" && len(c.payload) == 0 || r.closedByWriter && p == r.writer {
		return nil
	}
	switch r.Ending {
	case Stopped:
		return fmt.Errorf("%w: a reader has stopped it", ErrClosed)
	case Abandoned:
		return fmt.Errorf("%w: it was abandoned, because it got no append for %v", ErrClosed, r.WriterTimeout)
	case Lost:
		return fmt.Errorf("%w: the store may have lost some of its appends", ErrClosed)
	}
	return ErrClosed
}

// checkProducer reports whether the request is the next append of its producer. If it is not, and
// the error is nil, the append has been stored before.
func (c *change) checkProducer(isKnown bool) (isNew bool, err error) {
	p, last := c.request.producer, c.producer
	limit := cmp.Or(c.limits.MaxProducers, defaultMaxProducers)
	switch {
	case !isKnown && c.record.writer.ID != "" && (len(c.record.others)+1 >= limit || c.record.tables.size() > maxTablesBytes):
		return false, fmt.Errorf("%w: it has %d; reuse a producer's ID with a higher epoch", ErrProducers, len(c.record.others)+1)
	case isKnown && p.Epoch > last.Epoch && p.Seq != 0:
		return false, ErrEpochStart
	case isKnown && p.Epoch > last.Epoch:
		return true, nil
	case p.Seq > last.Seq+1:
		return false, fmt.Errorf("%w: the next sequence number is %d, not %d", ErrProducerGap, last.Seq+1, p.Seq)
	}
	return p.Seq > last.Seq, nil
}

// write records a request of the stream's writer.
func (c *change) write(kind message.StreamKind) error {
	r := &c.record
	if size := int64(len(c.payload)); size > 0 {
		if limit := c.limits.MaxBytes; limit > 0 && r.used+size > limit {
			return fmt.Errorf("%w: it would have %d bytes, including the overhead of its appends, and the limit is %d", ErrFull, r.used+size, limit)
		}
		r.Size += size
		r.Appends++
	}
	if c.close {
		r.Ending = Finished
	}
	r.Written, c.kind = time.UnixMilli(c.now.UnixMilli()), kind
	return nil
}

func (c *change) end(ending Ending) {
	if !c.record.IsClosed() {
		c.record.Ending, c.kind = ending, message.StreamNext
	}
}

// delete removes the stream, or only marks it as deleted if forks still need its data.
func (c *change) delete() {
	c.record.IsDeleted, c.payload, c.kind = true, nil, message.StreamEnd
	if c.record.hasForks {
		c.kind = message.StreamNext
	}
}

func (c *change) addFork() error {
	r := &c.record
	switch {
	case r.ID != c.origin.ID:
		return fmt.Errorf("%w: the source has been deleted and created again", ErrNotFound)
	case slices.Contains(r.forks, c.fork):
		return nil
	case len(r.forks) >= cmp.Or(c.limits.MaxForks, defaultMaxForks) || r.tables.size() > maxTablesBytes:
		return fmt.Errorf("%w: it has %d; delete one of them", ErrForks, len(r.forks))
	}
	c.setForks(append(slices.Clip(r.forks), c.fork))
	return nil
}

func (c *change) removeFork(cond condition) {
	r := &c.record
	if i := slices.Index(r.forks, c.fork); i >= 0 {
		c.setForks(slices.Delete(slices.Clone(r.forks), i, i+1))
		if r.IsDeleted || cond == expired {
			c.delete()
		}
	}
}

func (c *change) setForks(forks []forkRef) {
	r := &c.record
	r.forks, r.hasForks, r.tablesAt, c.kind = forks, len(forks) > 0, 0, message.StreamNext
}
