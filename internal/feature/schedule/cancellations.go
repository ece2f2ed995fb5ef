package schedule

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// Cancelling a scheduled push is routine, so it is recorded in an item of cancellationSet, and not
// in the audit log.
const (
	cancellationSet  = "schedule:cancelled" // an item has the name of its job
	cancellationKeep = 7 * 24 * time.Hour   // counted from the time at which the push was due
	maxCancellations = 1000                 // in one read
	maxReasonRunes   = 200
)

// A Cancellation describes the latest cancelled push of a name.
type Cancellation struct {
	Name   string    `json:"-"`
	Due    time.Time `json:"due"`
	Time   time.Time `json:"time"`
	Reason string    `json:"reason,omitempty"`
}

// noteCancellations records the cancellations of jobs. It ignores errors, because a cancellation
// must also succeed in a full store.
func (s *Service) noteCancellations(ctx context.Context, jobs []*job, reason string) {
	now := s.cfg.Now()
	reason = fmt.Sprintf("%.*s", maxReasonRunes, reason)
	items := make([]store.Item, len(jobs))
	for i, j := range jobs {
		items[i] = j.reference()
		items[i].Set = cancellationSet
		items[i].Expires = later(j.id.due(), now).Add(cancellationKeep)
		// It can always be encoded.
		items[i].Value, _ = json.Marshal(Cancellation{Due: j.Schedule.At, Time: now, Reason: reason})
	}
	_ = s.cfg.Items.PutItems(ctx, items)
}

// Cancellations returns up to limit cancellations of key, the latest first. It considers only the
// first 1,000 names.
func (s *Service) Cancellations(ctx context.Context, key string, limit int) (all []Cancellation, _ error) {
	names := spanOf(key, "")
	items, err := s.cfg.Items.ListItems(ctx, cancellationSet, names.from, names.to, maxCancellations)
	for _, it := range items {
		c := Cancellation{Name: strings.TrimPrefix(it.Name, names.from)}
		if json.Unmarshal(it.Value, &c) == nil {
			all = append(all, c)
		}
	}
	slices.SortStableFunc(all, func(a, b Cancellation) int { return b.Time.Compare(a.Time) })
	return all[:min(len(all), limit)], err
}

// eraseCancellations deletes the recorded cancellations in a range of names, if isErased accepts
// the keys and versions of their jobs.
func (s *Service) eraseCancellations(ctx context.Context, names span, isErased func(key string, version int64) bool) error {
	all := store.Span{Set: cancellationSet, From: names.from, To: names.to}
	_, err := itemsearch.Delete(ctx, s.cfg.Items, all, nil, func(it *store.Item) bool {
		parts := strings.SplitN(it.Name, "\x00", 3)
		return len(parts) < 3 || isErased(parts[1], it.Version)
	})
	return err
}
