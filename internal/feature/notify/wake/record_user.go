package wake

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"gopush/internal/feature/notify"
	"gopush/internal/store"
)

// userReportPage is the number of records that ReportsFor reads at once.
const userReportPage = 128

// ReportsFor is like Reports for the wake-ups of one user, whom it also finds in a large audience.
// The reports lack the users and the answer of the webhook.
func (s *Service) ReportsFor(ctx context.Context, key, user string, from, to int64) (reports []Report, _ error) {
	span := recordSpan(key, max(from, 0), userReportPage)
	for range maxEarlierRecords / userReportPage {
		items, err := s.cfg.Store.ListItems(ctx, span.Set, span.From, span.To, span.Limit)
		if err != nil {
			return nil, fmt.Errorf("read the wake-ups of %q: %w", key, err)
		}
		for _, r := range decodeRecords(key, items) {
			if r.Message <= to && from <= r.Last && slices.Contains(r.Users, user) {
				r.Users = nil
				reports = append(reports, Report{Record: r})
			}
		}
		if len(items) < span.Limit {
			break
		}
		span.From = store.NameAfter(items[len(items)-1].Name)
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
