package measure

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// schedule says how many messages are pushed and how fast.
type schedule struct {
	messages int
	window   int     // maximum number of messages in flight; 0 means no limit
	rate     float64 // messages per second; 0 means as fast as the window allows
}

// publish pushes messages and waits until all are delivered and acknowledged. It returns errStalled
// if progress stops. After that, the publishers must not be used again.
func (t *trial) publish(ctx context.Context, s schedule) error {
	g := newSendWindow(s.messages, s.window)
	base := t.coordinator.watchDelivered(g.setDelivered)
	return t.push(ctx, g, s.rate, func(ctx context.Context) error {
		return t.coordinator.waitUntil(ctx, func(total report) bool { return total.Through >= base+s.messages })
	})
}

// pushOnly pushes messages without waiting for their delivery, and returns when all are
// acknowledged.
func (t *trial) pushOnly(ctx context.Context, s schedule) error {
	return t.push(ctx, newSendWindow(s.messages, 0), s.rate, func(context.Context) error { return nil })
}

// push runs all pushers, which reserve their messages from the window g. It returns when
// awaitDelivery has returned and the pushers have finished, or with the first error of
// awaitDelivery or a pusher.
func (t *trial) push(ctx context.Context, g *sendWindow, rate float64, awaitDelivery func(context.Context) error) error {
	if err := t.connect(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	abort := context.AfterFunc(ctx, func() {
		g.close()
		t.closePublishers()
	})
	defer abort()
	pushed := t.pushAll(ctx, cancel, g, pace{rate: rate, began: t.clock.now(), clock: t.clock})
	if err := awaitDelivery(ctx); err != nil {
		cancel(err)
	}
	for before := -1; ctx.Err() == nil && before < g.reservedCount(); {
		before = g.reservedCount()
		select {
		case <-pushed:
			return context.Cause(ctx)
		case <-ctx.Done():
		case <-time.After(t.coordinator.stallTimeout):
		}
	}
	cancel(fmt.Errorf("%w: not every push was answered", errStalled))
	<-pushed
	return context.Cause(ctx)
}

// pushAll starts all pushers. The channel is closed when they have ended.
func (t *trial) pushAll(ctx context.Context, cancel context.CancelCauseFunc, g *sendWindow, p pace) <-chan struct{} {
	var pushing sync.WaitGroup
	for _, pusher := range t.pushers {
		pushing.Go(func() {
			if err := pusher.run(ctx, cancel, g, p); err != nil {
				cancel(err)
			}
		})
	}
	exited := make(chan struct{})
	go func() {
		pushing.Wait()
		close(exited)
	}()
	return exited
}

// closePublishers closes the publishers' connections, so that blocked reads and writes return.
func (t *trial) closePublishers() {
	for _, p := range t.pushers {
		if p.conn != nil {
			p.conn.close()
		}
	}
}

// replyTimes returns the reply times of all publishers.
func (t *trial) replyTimes() *hdrhistogram.Histogram {
	all := newHistogram()
	for _, p := range t.pushers {
		all.Merge(p.conn.replyTimes)
	}
	return all
}
