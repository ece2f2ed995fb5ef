package admin

import (
	"context"
	"fmt"
	"slices"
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
