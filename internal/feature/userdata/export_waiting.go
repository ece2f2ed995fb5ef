package userdata

import (
	"context"
	"time"
	"unicode/utf8"

	"gopush/internal/feature/outbox"
	"gopush/internal/feature/schedule"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/web"
)

// writeWaiting writes the pushes that are not messages yet. A push moves from the outbox to the
// schedules and then to its key. The export reads them in that order, so that it misses none.
func (e *export) writeWaiting(ctx context.Context) error {
	pushes := e.Erasure.WaitingPushes(e.user, time.UnixMilli(store.NeverMilli))
	if relay := e.Outbox; relay != nil {
		if err := relay.VisitUser(ctx, pushes, e.writeOutboxRow); err != nil {
			return err
		}
	}
	for _, ending := range pushes.Endings {
		if err := e.writeSchedules(ctx, ending, pushes.IsReserved); err != nil {
			return err
		}
	}
	return nil
}

func (e *export) writeOutboxRow(row *outbox.ExportedRow) error {
	data := object{"time": row.Created.UTC(), "rejected": row.IsRejected}
	if utf8.Valid(row.Payload) {
		data["text"] = string(row.Payload)
	} else {
		data["base64"] = row.Payload
	}
	return e.write(line{"outbox", row.Key, data})
}

// writeSchedules writes the scheduled and the cancelled pushes of the user's keys with an ending.
func (e *export) writeSchedules(ctx context.Context, ending string, isReserved func(key string) bool) error {
	keys, err := e.Schedules.KeysWithJobs(ctx, ending)
	for i := 0; i < len(keys) && err == nil; i++ {
		if isReserved(keys[i]) {
			err = e.writeScheduled(ctx, keys[i])
		}
	}
	if err != nil {
		return err
	}
	return e.Schedules.VisitCancellations(ctx, ending, func(key string, c *schedule.Cancellation) error {
		if !isReserved(key) {
			return nil
		}
		return e.write(line{"cancelled", key, object{"schedule": c.Name, "at": c.Due.UTC(), "time": c.Time.UTC(), "reason": c.Reason}})
	})
}

func (e *export) writeScheduled(ctx context.Context, key string) error {
	for after := ""; ; {
		pushes, hasMore, err := e.Schedules.List(ctx, key, after, pageMessages)
		if err == nil {
			err = e.writeEach("scheduled", key, pushes, func(p *message.Push) any { return web.NewScheduledPush(p) })
		}
		if err != nil || !hasMore {
			return err
		}
		after = pushes[len(pushes)-1].Schedule.Name
	}
}
