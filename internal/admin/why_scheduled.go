package admin

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/admin/why"
)

// listScheduled describes up to limit scheduled pushes of key, without their payloads, and sorts
// them by time. It also reports whether there are more.
func (e *explainer) listScheduled(ctx context.Context, key string, limit int) (events []Event, more bool, err error) {
	pushes, more, err := e.cfg.Schedules.List(ctx, key, "", limit)
	for _, p := range pushes {
		text := "The push %q is scheduled."
		if p.Schedule.At.Before(e.cfg.Now()) {
			text = "The scheduled push %q is due, and is waiting to be stored."
		}
		events = append(events, Event{Time: p.Schedule.At.UTC(), Text: fmt.Sprintf(text, p.Schedule.Name)})
	}
	slices.SortStableFunc(events, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return events, more, err
}

// listCancelled describes the latest cancelled pushes of key.
func (e *explainer) listCancelled(ctx context.Context, key string, limit int) (events []Event, _ error) {
	found, err := e.cfg.Schedules.Cancellations(ctx, key, limit)
	for _, c := range found {
		text := fmt.Sprintf("The scheduled push %q was cancelled on %s", c.Name, why.FormatMoment(c.Time))
		if c.Reason != "" {
			text += fmt.Sprintf(", with the reason %q", c.Reason)
		}
		events = append(events, Event{Time: c.Due.UTC(), Text: text + "."})
	}
	return events, err
}
