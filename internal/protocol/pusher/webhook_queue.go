package pusher

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/feature/occupancy"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/web"
)

// webhookQueue writes the queues of the apps. A queue is a set of items whose names begin with the
// time. The sender deletes what it has delivered, so it needs no position, and misses no item that
// is written late.
type webhookQueue struct {
	cfg  WebhookConfig
	wake peers.Procedure[[]string, struct{}] // tells the leader which sets have new items

	mu      sync.Mutex               // guards the following fields
	last    int64                    // the time in the name of the latest item, in Unix nanoseconds
	signals map[string]chan struct{} // by set
}

func newWebhookQueue(cfg WebhookConfig) *webhookQueue {
	q := &webhookQueue{cfg: cfg, signals: map[string]chan struct{}{}}
	q.wake = peers.NewProcedure(cfg.Nodes, "pusher.wake", func(_ context.Context, sets []string) (struct{}, error) {
		for _, set := range sets {
			sleep.Signal(q.signal(set))
		}
		return struct{}{}, nil
	})
	return q
}

func webhookSet(appID string) string { return "pusher:webhooks:" + appID }

// signal returns the channel that receives a value when the set has new items.
func (q *webhookQueue) signal(set string) chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.signals[set] == nil {
		q.signals[set] = make(chan struct{}, 1)
	}
	return q.signals[set]
}

// newItem returns the item for an event. Its name sorts after those that this node has made before.
func (q *webhookQueue) newItem(app *App, e webhookEvent) store.Item {
	now, value := time.Now(), web.EncodeJSON(e)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = max(q.last+1, now.UnixNano())
	return store.Item{Set: webhookSet(app.ID), Name: fmt.Sprintf("%016x %s", q.last, q.cfg.Nodes.Self()), Value: value, Expires: now.Add(WebhookLifetime)}
}

// put stores items, and wakes their senders.
func (q *webhookQueue) put(ctx context.Context, items []store.Item) error {
	if len(items) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, q.cfg.Timeout)
	defer cancel()
	if err := q.cfg.Items.PutItems(ctx, items); err != nil {
		return fmt.Errorf("store webhook events: %w", err)
	}
	sets := map[string]bool{}
	for i := range items {
		sets[items[i].Set] = true
	}
	_, _ = q.wake.CallLeader(ctx, events.Key, slices.Collect(maps.Keys(sets))) // Senders also poll.
	return nil
}

const (
	// maxBufferedBytes limits Webhooks.buffer. Further events are dropped.
	maxBufferedBytes = 8 << 20
	itemOverhead     = 128 // the bytes that an item takes besides its value
	flushInterval    = 50 * time.Millisecond
)

// report charges a client for an event, and adds the event to the buffer.
func (w *Webhooks) report(by occupancy.Client, app *App, e webhookEvent) {
	item := w.queue.newItem(app, e)
	size := itemOverhead + len(item.Value)
	if err := store.CheckItems(item); err != nil {
		w.noteDropped(1, "the event is too large: "+err.Error())
		return
	}
	if err := w.cfg.Admit(by, app.KeyOf(e.Channel), size); err != nil {
		w.noteDropped(1, err.Error())
		return
	}
	w.mu.Lock()
	fits := w.buffered+size <= maxBufferedBytes
	if fits {
		w.buffer, w.buffered = append(w.buffer, item), w.buffered+size
	}
	w.mu.Unlock()
	if !fits {
		w.noteDropped(1, "the store does not take them fast enough")
	}
}

// flushBuffer moves the buffered events to the store until ctx ends, and then once more.
func (w *Webhooks) flushBuffer(ctx context.Context) {
	for range sleep.Ticks(ctx, flushInterval) {
		if w.flush(context.WithoutCancel(ctx)) != nil {
			_ = sleep.For(ctx, time.Second)
		}
	}
	if err := w.flush(context.WithoutCancel(ctx)); err != nil {
		w.cfg.Log.Warn("the last events for Pusher webhooks are lost", "err", err)
	}
}

// flush stores the buffered events. If that fails, they stay in the buffer.
func (w *Webhooks) flush(ctx context.Context) error {
	w.mu.Lock()
	items, size := w.buffer, w.buffered
	w.mu.Unlock()
	if err := w.queue.put(ctx, items); err != nil {
		w.failures.Add(1)
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buffer, w.buffered = append([]store.Item(nil), w.buffer[len(items):]...), w.buffered-size
	return nil
}

const (
	countsInterval = time.Second
	// maxCountedKeys limits Webhooks.counted. The changes of further keys are dropped.
	maxCountedKeys = 10_000
)

// Counted implements gateway.SubscriptionObserver. The count is read again when it is reported, so
// that the last event has the final count even if several nodes report.
func (w *Webhooks) Counted(key string, _ int) {
	w.mu.Lock()
	fits := len(w.counted) < maxCountedKeys || w.counted[key]
	if fits {
		w.counted[key] = true
	}
	w.mu.Unlock()
	if !fits {
		w.noteDropped(1, "the subscription counts of too many channels change at once")
	}
}

// reportCounts reports the counts that have changed, once in each interval, until ctx ends.
func (w *Webhooks) reportCounts(ctx context.Context) {
	for range sleep.Ticks(ctx, countsInterval) {
		w.mu.Lock()
		keys := slices.Collect(maps.Keys(w.counted))
		clear(w.counted)
		w.mu.Unlock()
		found, _, err := w.cfg.Rosters.Keys(ctx, keys, false)
		if err != nil {
			w.noteDropped(len(keys), err.Error())
		}
		for _, key := range found {
			if app, channel := w.cfg.Apps().Find(key.Key); app != nil && app.WebhookURL != "" {
				// No single client has caused a count, so all counts share one quota.
				w.report(occupancy.Client{}, app, webhookEvent{Name: subscriptionCount, Channel: channel, Count: &key.Subscribers})
			}
		}
	}
}
