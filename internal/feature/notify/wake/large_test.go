package wake_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/wake"
)

// crowd is an audience with one member on each page, so that a few thousand members need as many
// records as millions normally do. Its first walk fails shortly before the end.
type crowd struct {
	wake.Audience
	members   []string
	hasFailed bool
}

func (c *crowd) Find(_ context.Context, _ string, users []string) (audience.Page, error) {
	return audience.Page{Members: map[string]int64{users[0]: 0}, IsPartial: true}, nil
}

func (c *crowd) Walk(ctx context.Context, key string, visit func(audience.Page) error) error {
	for i := range c.members {
		if i == len(c.members)-10 && !c.hasFailed {
			c.hasFailed = true
			return errors.New("the store is unavailable")
		}
		page, _ := c.Find(ctx, key, c.members[i:])
		if err := visit(page); err != nil {
			return err
		}
	}
	return nil
}

func TestInterruptedAnnouncementKeepsItsPlace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &rooms{members: numbers(4300)}
		r.configure = func(cfg *wake.Config) { cfg.Audience = &crowd{Audience: cfg.Audience, members: r.members} }
		r.start(t)
		r.push(t, "news")
		time.Sleep(time.Minute)
		if got := r.Stats.WakeUps.Load(); got != int64(len(r.members)) {
			t.Errorf("%d members got %d wake-ups", len(r.members), got)
		}
	})
}
