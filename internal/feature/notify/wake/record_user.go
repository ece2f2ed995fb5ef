package wake

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"gopush/internal/feature/notify"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// maxUserReportBytes limits the records that ReportsFor reads, in a room that is very busy.
const maxUserReportBytes = 16 << 20

// ReportsFor is like Reports for the wake-ups of one user, whom it also finds in a large audience.
// The reports lack the users and the answer of the webhook.
func (s *Service) ReportsFor(ctx context.Context, key, user string, from, to int64) ([]Report, error) {
	search := recordSearch{key: key, from: max(from, 0), users: []string{user}, budget: itemsearch.NewBudget(maxUserReportBytes)}
	return s.findReports(ctx, search, to)
}

// AllReportsFor is like ReportsFor for all messages, but does not stop early in a busy room.
func (s *Service) AllReportsFor(ctx context.Context, key, user string) ([]Report, error) {
	return s.findReports(ctx, recordSearch{key: key, users: []string{user}}, math.MaxInt64)
}

// HaveReports reports for each key whether AllReportsFor or Skips can find anything in it. It makes
// one call of the store.
func (s *Service) HaveReports(ctx context.Context, keys []string) ([]bool, error) {
	var spans []store.Span
	var keyOfSpan []int
	for i, key := range keys {
		for _, span := range notify.ItemsOf(key) {
			span.Limit = 1
			spans = append(spans, span)
			keyOfSpan = append(keyOfSpan, i)
		}
	}
	found, err := s.cfg.Store.ReadItems(ctx, spans)
	if err != nil {
		return nil, fmt.Errorf("look for wake-ups: %w", err)
	}
	have := make([]bool, len(keys))
	for i, items := range found {
		if len(items) > 0 {
			have[keyOfSpan[i]] = true
		}
	}
	return have, nil
}

// findReports returns the reports for the only user of search, up to the message ID "to".
func (s *Service) findReports(ctx context.Context, search recordSearch, to int64) (reports []Report, _ error) {
	key, user := search.key, search.users[0]
	err := s.searchRecords(ctx, search, func(items []store.Item) error {
		for _, r := range decodeRecords(key, items) {
			if r.Message <= to && search.from <= r.Last && slices.Contains(r.Users, user) {
				r.Users = nil
				reports = append(reports, Report{Record: r})
			}
		}
		return nil
	})
	if err != nil && !errors.Is(err, itemsearch.ErrTooLong) {
		return nil, fmt.Errorf("read the wake-ups of %q: %w", key, err)
	}
	return reports, s.addResultsFor(ctx, user, reports)
}

func (s *Service) addResultsFor(ctx context.Context, user string, reports []Report) error {
	spans := make([]store.Span, len(reports))
	for i, r := range reports {
		prefix := notify.NameOf(r.Key, r.Message) + user
		spans[i] = store.Span{Set: notify.SetOf("results", r.Key), From: prefix + "\x00", To: prefix + "\x01", Limit: maxReportResults}
	}
	found, err := s.cfg.Store.ReadItems(ctx, spans)
	for i, items := range found {
		for _, it := range items {
			var result notify.Result
			if json.Unmarshal(it.Value, &result) == nil {
				reports[i].Results = append(reports[i].Results, result)
			}
		}
	}
	return err
}
