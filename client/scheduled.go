package client

import (
	"context"
	"iter"
	"net/url"
	"time"
)

// ScheduledPush is a push that waits for its time. Push explains the fields.
type ScheduledPush struct {
	Schedule string    `json:"schedule"`
	At       time.Time `json:"at"`
	Content
	ExpireSeconds    int64             `json:"expire"`
	WakeAfterSeconds int64             `json:"wake_after,omitempty"`
	Tags             map[string]string `json:"tags,omitempty"`
	Replace          string            `json:"replace,omitempty"`
	Phone            PhoneOptions      `json:"phone,omitzero"`
	Priority         Priority          `json:"priority,omitempty"`
}

// Scheduled lists the scheduled pushes of key, in the order of their names.
func (p *Publisher) Scheduled(ctx context.Context, key string) iter.Seq2[ScheduledPush, error] {
	op := newOperation("list the scheduled pushes of", "GET /v1/keys/{key}/scheduled", key)
	return p.list[ScheduledPush](ctx, op, "scheduled", "after")
}

// CancelScheduled cancels the scheduled push of key with the given name, and reports whether it has
// done so. The result is false if there is no such push, if it is too late, or if an attempt whose
// response was lost has already cancelled the push.
func (p *Publisher) CancelScheduled(ctx context.Context, key, name string) (bool, error) {
	n, err := p.cancelScheduled(ctx, key, url.Values{"name": {name}})
	return n > 0, err
}

// CancelAllScheduled cancels all scheduled pushes of key, and returns their number.
func (p *Publisher) CancelAllScheduled(ctx context.Context, key string) (int, error) {
	return p.cancelScheduled(ctx, key, nil)
}

func (p *Publisher) cancelScheduled(ctx context.Context, key string, query url.Values) (int, error) {
	op := newOperation("cancel scheduled pushes of", "DELETE /v1/keys/{key}/scheduled", key)
	done, err := p.do[struct{ Cancelled int }](ctx, op.withQuery(query))
	return done.Cancelled, err
}
