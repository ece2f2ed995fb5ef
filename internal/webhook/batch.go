package webhook

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"gopush/internal/events"
	"gopush/internal/message"
)

// The limits of a batch keep the body below the 100 kB that web frameworks often accept by default.
// The body is larger only if a single event is.
const (
	maxBatchEvents = 100
	maxBatchBytes  = 64 << 10
)

// batch is the content of one request.
type batch struct {
	after, last int64 // the batch covers the messages with after < ID <= last
	oldest      time.Time
	events      [][]byte
	losses      int // number of events of the type "events.lost"
}

// prepareBatch sets s.batch to the events that follow s.position, or to nil if all events have been
// delivered.
func (s *Sender) prepareBatch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.StoreTimeout)
	defer cancel()
	saved, err := s.loadPosition(ctx) // Another node may have been the sender for a while.
	if err == nil {
		s.position = max(s.position, saved)
		if s.batch == nil || s.batch.after != s.position {
			s.batch, err = s.readBatch(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("read from the store: %w", err)
	}
	return nil
}

func (s *Sender) readBatch(ctx context.Context) (*batch, error) {
	info, err := s.cfg.Store.Info(ctx, events.Key)
	if err != nil || info.Last <= s.position {
		return nil, err
	}
	found, err := s.cfg.Store.Range(ctx, events.Key, s.position+1, info.Last, false, s.limit, maxBatchBytes)
	if err != nil {
		return nil, err
	}
	b := &batch{after: s.position, last: s.position, oldest: time.Now()}
	if len(found) == 0 {
		return b, b.addLoss(info.Last)
	}
	b.oldest = message.IDTime(found[0].ID)
	for _, m := range found {
		if err := b.addLoss(m.Prev); err != nil {
			return nil, err
		}
		if b.last = m.ID; events.IsEvent(m.Payload) {
			b.events = append(b.events, m.Payload)
		}
	}
	return b, nil
}

// addLoss reports messages that were removed from the store before they were sent. The ID upTo is
// the last message that may be missing. If it is above b.last, addLoss adds an event of the type
// "events.lost", and extends the batch to that ID.
func (b *batch) addLoss(upTo int64) error {
	if upTo <= b.last {
		return nil
	}
	lost := events.Event{ID: events.NewID("lost", idRange(b.last, upTo)), Type: "events.lost", Time: message.IDTime(upTo)}
	text, err := lost.Encode()
	b.events, b.last, b.losses = append(b.events, text), upTo, b.losses+1
	return err
}

func idRange(after, last int64) string {
	return strconv.FormatInt(after, 36) + "_" + strconv.FormatInt(last, 36)
}

// id returns the value of the header webhook-id.
func (b *batch) id() string { return "msg_" + idRange(b.after, b.last) }

func (b *batch) body() []byte {
	return slices.Concat([]byte(`{"events":[`), bytes.Join(b.events, []byte(",")), []byte("]}"))
}
