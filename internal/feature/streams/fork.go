package streams

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// A fork copies nothing. Its state names its source and an offset, and readers get the data up to
// that offset from the source. The source has a list of its forks, and keeps its data while that
// list is not empty.
//
// The two keys cannot be changed in one commit. So a fork is added to the list before it is
// created, and removed from the list after it is deleted. A crash in between leaves an entry
// without a fork, which pruneForks removes.

const (
	// maxDepth limits the streams from which a fork inherits, because a read may have to visit them
	// all.
	maxDepth = 64
	// maxCreationTime is far above the time for which a request to create a fork can be on its way.
	maxCreationTime = 5 * time.Minute
	nonceRandomBits = 20
)

// forkRef is an entry in the list of a source.
type forkRef struct {
	key string
	// nonce is the time at which the entry was made, in Unix milliseconds, followed by random bits.
	// The fork has it too, because its key may be used again.
	nonce int64
}

func (f *forkRef) code(c *codec) {
	c.text(&f.key)
	c.number(&f.nonce)
}

func isNotFound(err error) bool { return errors.Is(err, ErrNotFound) }

func (s *Service) createFork(ctx context.Context, key string, c Create) (Result, error) {
	// The source may have grown or been deleted since an earlier, equal request.
	if r, err := s.live(ctx, key); err == nil {
		return repeatFork(&r, c)
	} else if !isNotFound(err) {
		return Result{}, err
	}
	q, err := s.forkRequest(ctx, c)
	if err != nil {
		return Result{}, err
	}
	q.fork = forkRef{key, s.cfg.Now().UnixMilli()<<nonceRandomBits | rand.Int64N(1<<nonceRandomBits)}
	source, err := s.addFork(ctx, q)
	if err != nil {
		return Result{}, err
	}
	if source.Ending == Lost && c.Fork.Offset == AtTail {
		s.removeFork(ctx, q.origin.Key, q.fork)
		return Result{}, fmt.Errorf("%w: the store may have lost the end of the source, so name the offset of the fork", ErrOffset)
	}
	a, err := s.create(ctx, key, q)
	if a.nonce != q.fork.nonce && (err == nil || a.refusal > 0) {
		s.removeFork(ctx, q.origin.Key, q.fork)
	}
	return a.Result, err
}

// repeatFork answers the request for a fork whose key is the stream r already.
func repeatFork(r *record, c Create) (Result, error) {
	again := change{record: *r, close: c.Close, settings: inherit(c.Settings, &r.Settings)}
	again.origin = Origin{Key: c.Fork.Source, ID: r.Origin.ID, Offset: c.Fork.Offset, SubOffset: c.Fork.SubOffset}
	if c.Fork.Offset == AtTail {
		again.origin.Offset = r.Origin.Offset
	}
	err := again.checkSameSettings()
	return Result{State: r.State, IsRepeated: err == nil}, err
}

// inherit returns s with the content type and the expiry of the source, unless s has its own.
func inherit(s Settings, source *Settings) Settings {
	s.ContentType = cmp.Or(s.ContentType, source.ContentType)
	s.ExpiresAt = s.ExpiresAt.Truncate(time.Millisecond)
	if !s.HasTTL && s.ExpiresAt.IsZero() {
		s.HasTTL, s.TTL, s.ExpiresAt = source.HasTTL, source.TTL, source.ExpiresAt
	}
	return s
}

// forkRequest reads the source, and returns the request that creates the fork.
func (s *Service) forkRequest(ctx context.Context, c Create) (*request, error) {
	f := c.Fork
	source, err := s.live(ctx, f.Source)
	if err != nil {
		return nil, fmt.Errorf("the source of the fork: %w", err)
	}
	q := &request{
		op: opCreate, settings: inherit(c.Settings, &source.Settings), close: c.Close, payload: c.Payload,
		origin: Origin{Key: f.Source, ID: source.ID, Offset: f.Offset, SubOffset: f.SubOffset}, depth: source.depth + 1,
	}
	if f.Offset == AtTail {
		q.origin.Offset = source.Tail
	}
	switch {
	case !isSameType(q.settings.ContentType, source.ContentType):
		return nil, fmt.Errorf("%w, which is %s", ErrContentType, source.ContentType)
	case q.depth > maxDepth:
		return nil, fmt.Errorf("%w: a fork may inherit from at most %d streams", ErrForks, maxDepth)
	case source.IsJSON() && len(c.Payload) > 0 && !json.Valid(c.Payload):
		return nil, fmt.Errorf("%w: the data is not JSON", ErrInvalid)
	}
	// Reading shows whether the offset is in the source.
	page, err := s.readPage(ctx, f.Source, &source, q.origin.Offset, 1)
	if err != nil || f.SubOffset == 0 {
		return q, err
	}
	if len(page.Chunks) == 0 || f.SubOffset < 0 {
		return nil, errSubOffset
	}
	q.payload, err = joinPrefix(page.Chunks[0].Payload, f.SubOffset, c.Payload, source.IsJSON())
	return q, err
}

var errSubOffset = fmt.Errorf("%w: the sub-offset is beyond the append that follows the offset", ErrInvalid)

// joinPrefix returns one payload with the first n bytes or JSON values of chunk, followed by rest.
func joinPrefix(chunk []byte, n int64, rest []byte, isJSON bool) ([]byte, error) {
	if !isJSON {
		if n > int64(len(chunk)) {
			return nil, errSubOffset
		}
		return slices.Concat(chunk[:n], rest), nil
	}
	joined, count := appendValues([]byte("["), chunk, n)
	if count < n {
		return nil, errSubOffset
	}
	joined, _ = appendValues(joined, rest, math.MaxInt64)
	joined[len(joined)-1] = ']'
	return joined, nil
}

// appendValues appends at most "limit" values of a payload of a JSON stream, each unchanged and
// followed by a comma. It decodes them one by one, because a list could be far larger than the
// text.
func appendValues(dst, payload []byte, limit int64) (_ []byte, count int64) {
	d := json.NewDecoder(bytes.NewReader(payload))
	if bytes.HasPrefix(bytes.TrimSpace(payload), []byte("[")) {
		_, _ = d.Token() // This skips the bracket, and cannot fail.
	}
	for value := new(json.RawMessage); count < limit && d.Decode(value) == nil; count++ {
		dst = append(append(dst, *value...), ',')
	}
	return dst, count
}

// addFork adds the fork that q creates to the list of its source, and returns the source's state.
func (s *Service) addFork(ctx context.Context, q *request) (State, error) {
	key, add := q.origin.Key, &request{op: opAddFork, origin: q.origin, fork: q.fork}
	a, err := s.ask(ctx, key, add)
	if errors.Is(err, ErrForks) {
		if r, id, headErr := s.head(ctx, key); headErr == nil && s.pruneForks(ctx, key, &r, id) == nil {
			a, err = s.ask(ctx, key, add)
		}
	}
	if err != nil {
		return State{}, fmt.Errorf("the source of the fork: %w", err)
	}
	return a.State, nil
}

// removeFork removes f from the list of its source. A failure is ignored, because pruneForks
// removes the entry later.
func (s *Service) removeFork(ctx context.Context, source string, f forkRef) {
	if a, err := s.ask(ctx, source, &request{op: opRemoveFork, fork: f}); err == nil && a.isRemoved {
		s.dropDeletionNote(ctx, source, &a.State)
		s.cleanUp(ctx, source, &a)
	}
}

// cleanUp follows the deletion of a stream, which the answer "a" describes.
func (s *Service) cleanUp(ctx context.Context, key string, a *answer) {
	switch {
	case !a.isRemoved:
		// If this fails, the stream still goes with its last fork, or is checked when it expires.
		_ = s.cfg.Schedule(ctx, key, s.cfg.Now().Add(deletedCheckInterval))
	case a.Origin.Key != "":
		s.removeFork(ctx, a.Origin.Key, forkRef{key, a.nonce})
	}
}

// pruneForks removes the entries without a fork from the list of a source. The argument "r" is the
// record in the source's message with the given ID.
func (s *Service) pruneForks(ctx context.Context, key string, r *record, id int64) error {
	return s.removeAbsentForks(ctx, key, r, id, func(f forkRef) bool {
		return s.cfg.Now().Sub(time.UnixMilli(f.nonce>>nonceRandomBits)) >= maxCreationTime
	})
}

func (s *Service) removeAbsentForks(ctx context.Context, key string, r *record, id int64, mayRemove func(forkRef) bool) error {
	if err := s.loadTables(ctx, key, r, id); err != nil {
		return err
	}
	for _, f := range r.forks {
		if !mayRemove(f) {
			continue
		}
		switch exists, err := s.forkExists(ctx, f); {
		case err != nil:
			return err
		case !exists:
			s.removeFork(ctx, key, f)
		}
	}
	return nil
}

func (s *Service) forkExists(ctx context.Context, f forkRef) (bool, error) {
	fork, _, err := s.head(ctx, f.key)
	if isNotFound(err) {
		return false, nil
	}
	return err == nil && fork.nonce == f.nonce, err
}
