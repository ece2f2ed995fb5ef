package gateway_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway"
)

// heldReads delays the reads of missed messages until its channel is closed.
type heldReads struct {
	gateway.Keys
	released chan struct{}
}

func (h heldReads) Resume(ctx context.Context, key string, after int64) (channel.Page, error) {
	<-h.released
	return h.Keys.Resume(ctx, key, after)
}

func TestDrainDeliversMessagesThatWaitBehindTheFirstRead(t *testing.T) {
	t.Parallel()
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	g := start(t, gateway.EngineAuto, func(cfg *gateway.Config) { cfg.Keys = heldReads{cfg.Keys, released} })
	c, err := subscribe(g.addr, "k", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	g.push(t, "k", `"acknowledged"`, time.Hour)
	g.Drain(t.Context(), gateway.DrainPlan{Rate: 1000, Progress: func(left, _ int) {
		if left == 0 { // The first round has visited the subscriber.
			release()
		}
	}})
	if _, _, text, _, err := c.next(); text != "acknowledged" {
		t.Errorf("the subscriber gets %q and %v, want the message before the notice", text, err)
	}
}
