package webhook

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"gopush/internal/events"
	"gopush/internal/store"
)

// The webhook keeps its progress in two items of the store. The position, which is the ID of the
// last delivered message, is the Version of its item, so it only moves forward.
const (
	itemSet      = "webhook"
	positionItem = "position"
	attemptItem  = "attempt"
)

// Attempt describes one request to the webhook.
type Attempt struct {
	Time time.Time // when the request began
	// The request had the messages of events.Key with After < ID <= Last.
	After, Last int64
	Status      int    // the HTTP status of the response, or 0 if there was none
	Error       string // empty if the backend has accepted the events
}

// Progress says how far the webhook has got.
type Progress struct {
	// Position is the ID of the last message of events.Key that needs no more sending.
	Position int64
	Attempt  *Attempt // the latest request of any node; nil if there was none
}

// Progress reads the progress from the store. It works on any node, and is safe for concurrent use.
func (s *Sender) Progress(ctx context.Context) (p Progress, err error) {
	items, err := s.cfg.Store.GetItems(ctx, itemSet, []string{positionItem, attemptItem})
	if err != nil {
		return p, err
	}
	if items[0] != nil {
		p.Position = items[0].Version
	}
	if items[1] != nil {
		err = json.Unmarshal(items[1].Value, &p.Attempt)
	}
	return p, err
}

// loadPosition returns the saved position. If there is none, it saves the position just before the
// oldest stored event, so that events that expired before the webhook was set up are not reported
// as lost.
func (s *Sender) loadPosition(ctx context.Context) (int64, error) {
	items, err := s.cfg.Store.GetItems(ctx, itemSet, []string{positionItem})
	if err != nil {
		return 0, err
	}
	if items[0] != nil {
		return items[0].Version, nil
	}
	info, err := s.cfg.Store.Info(ctx, events.Key)
	if err != nil {
		return 0, err
	}
	position := info.Last
	oldest, err := s.cfg.Store.Range(ctx, events.Key, 0, info.Last, false, 1, 0)
	if err != nil {
		return 0, err
	}
	if len(oldest) > 0 {
		position = oldest[0].Prev
	}
	item, _, err := s.cfg.Store.CreateItem(ctx, store.Item{Set: itemSet, Name: positionItem, Version: position})
	return item.Version, err
}

// save stores the position, and the attempt unless it is nil. It does so even if ctx has ended, so
// that a node that is stopping does not cause a repeated request.
func (s *Sender) save(ctx context.Context, attempt *Attempt) error {
	items := []store.Item{{Set: itemSet, Name: positionItem, Version: s.position}}
	if attempt != nil {
		value, err := json.Marshal(attempt)
		if err != nil {
			return err
		}
		items = append(items, store.Item{Set: itemSet, Name: attemptItem, Value: value})
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.StoreTimeout)
	defer cancel()
	if err := s.cfg.Store.PutItems(ctx, items); err != nil {
		return fmt.Errorf("save the position in the store: %w", err)
	}
	return nil
}
