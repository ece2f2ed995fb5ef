package streams

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"gopush/internal/message"
)

// replicatedAfter is the age at which a message is assumed to have reached the store's replicas.
const replicatedAfter = time.Minute

// State returns the state of a stream, without renewing its TTL. It fails with ErrNotFound or
// ErrDeleted if the stream has expired or was deleted.
func (s *Service) State(ctx context.Context, key string) (State, error) {
	r, err := s.live(ctx, key)
	return r.State, err
}

// live returns the record of a stream that can be read, without its tables.
func (s *Service) live(ctx context.Context, key string) (record, error) {
	r, err := s.readLive(ctx, key)
	if err == errStaleRead {
		// The node has now found the new master, or the stream was deleted between two reads.
		return s.readLive(ctx, key)
	}
	return r, err
}

func (s *Service) readLive(ctx context.Context, key string) (record, error) {
	r, id, err := s.head(ctx, key)
	if err != nil {
		return record{}, err
	}
	now := s.cfg.Now()
	expiry, err := s.expiry(ctx, key, &r.State)
	switch {
	case err != nil:
		return record{}, err
	case r.IsDeleted || isDue(expiry, now):
		return record{}, r.goneError()
	case now.Sub(message.IDTime(id)) < replicatedAfter:
		err = s.confirmStored(ctx, key, id)
	}
	return r, err
}

// Read returns the data after an offset, which may be AtTail, and renews the stream's TTL. The page
// has about maxBytes bytes at most, but always a chunk if there is one. Read fails like State, or
// with ErrOffset: it never skips data.
func (s *Service) Read(ctx context.Context, key string, offset int64, maxBytes int) (Page, error) {
	r, err := s.live(ctx, key)
	if err == nil {
		err = s.renew(ctx, key, &r.State)
	}
	if err != nil {
		return Page{}, err
	}
	s.closeIfLost(ctx, key, &r)
	return s.readPage(ctx, key, &r.State, offset, maxBytes)
}

func (s *Service) readPage(ctx context.Context, key string, st *State, offset int64, maxBytes int) (Page, error) {
	if offset == AtTail {
		offset = st.Tail
	}
	if offset < 0 || offset > st.Tail {
		return Page{State: *st}, cmp.Or(s.confirmMissing(ctx, key, offset), fmt.Errorf("%w: it is beyond the end", ErrOffset))
	}
	p := pageReader{Page: Page{State: *st, Next: offset}, service: s, budget: max(maxBytes, 1)}
	if err := p.read(ctx, key, st, st.Tail); err != nil {
		return Page{State: *st}, err
	}
	return p.Page, nil
}

// A pageReader fills a page from a stream, and from the streams from which that one inherits.
type pageReader struct {
	Page
	service *Service
	budget  int // the bytes that the page may still take
}

var errBroken = fmt.Errorf("%w: it belongs to another stream, or the data after it has been deleted or lost", ErrOffset)

// read adds the data of the stream st, from p.Next up to the offset upTo, until the page is full.
func (p *pageReader) read(ctx context.Context, key string, st *State, upTo int64) error {
	if inherited := min(st.Origin.Offset, upTo); p.Next < inherited {
		if err := p.readSource(ctx, &st.Origin, inherited); err != nil {
			return err
		}
	}
	for from := max(p.Next+1, st.ID); p.Next < upTo && p.budget > 0; {
		found, err := p.service.cfg.Store.Range(ctx, key, from, upTo, false, 0, p.budget)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return cmp.Or(p.service.confirmMissing(ctx, key, upTo), errBroken)
		}
		if err := p.add(found); err != nil {
			return err
		}
		from = found[len(found)-1].ID + 1
	}
	return nil
}

func (p *pageReader) readSource(ctx context.Context, o *Origin, upTo int64) error {
	// The message at upTo may itself be inherited, so the source is asked for its newest message.
	source, _, err := p.service.head(ctx, o.Key)
	if isNotFound(err) || err == nil && source.ID != o.ID {
		return errBroken
	}
	if err != nil {
		return err
	}
	return p.read(ctx, o.Key, &source.State, upTo)
}

// add adds the payloads of consecutive messages, as far as they fit.
func (p *pageReader) add(found []message.Message) error {
	if p.Chunks == nil {
		p.Chunks = make([]Chunk, 0, len(found))
	}
	for i := range found {
		switch m := &found[i]; {
		case m.Meta.StreamKind() == message.NoStream || m.VisiblePrev() != p.Next:
			return errBroken
		case m.IsControl():
		case m.Size() > p.budget && len(p.Chunks) > 0:
			p.budget = 0
			return nil
		default:
			p.Chunks, p.Next = append(p.Chunks, Chunk{m.ID, m.Payload}), m.ID
			p.budget -= m.Size()
		}
	}
	return nil
}
