package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

const (
	// ackInterval is the pause after an acknowledgement. One request covers all messages that were
	// handled during the pause.
	ackInterval = 250 * time.Millisecond
	// maxAckPause is the longest pause after failed acknowledgements.
	maxAckPause = 5 * time.Second
	// lastAckTimeout limits the time for the acknowledgement that is sent when Subscribe returns.
	lastAckTimeout = 5 * time.Second
)

// acknowledger tells the server in the background which messages a device has handled.
type acknowledger struct {
	cfg   *Config
	addrs []address
	route *ackRoute

	addrIndex atomic.Int64            // index of the address that is tried next
	unsent    atomic.Pointer[handled] // nil if everything has been acknowledged
	wake      chan struct{}           // capacity 1; signals a new value of unsent
}

// handled is the last message that the callback has handled.
type handled struct{ id, prev int64 }

func newAcknowledger(cfg *Config, addrs []address, tokens *tokenSource) *acknowledger {
	return &acknowledger{cfg: cfg, addrs: addrs, route: newAckRoute(cfg, tokens), wake: make(chan struct{}, 1)}
}

// register makes the device known to the server at the address with the given index, and returns
// its saved position.
func (a *acknowledger) register(ctx context.Context, addrIndex int) (int64, error) {
	a.addrIndex.Store(int64(addrIndex))
	p, err := a.post(ctx, 0)
	if err != nil {
		err = fmt.Errorf("get the position of device %q: %w", a.cfg.Device, err)
		if isRefusal(err) {
			err = permanentError{err}
		}
		return 0, err
	}
	return message.ParseID(p.Acknowledged)
}

// add schedules the acknowledgement of m and all earlier messages.
func (a *acknowledger) add(m *Message) {
	a.unsent.Store(&handled{m.Mid, m.Prev})
	select {
	case a.wake <- struct{}{}:
	default:
	}
}

// start sends acknowledgements until the returned function is called, which sends the last one.
func (a *acknowledger) start(ctx context.Context) (finish func()) {
	running, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.run(running)
	}()
	return func() {
		stop()
		<-done
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastAckTimeout)
		defer cancel()
		for range a.addrs {
			if err := a.send(ctx); err != nil {
				a.cfg.OnAckError(err)
			}
		}
		a.route.close()
	}
}

func (a *acknowledger) run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		if a.unsent.Load() == nil {
			select {
			case <-a.wake:
			case <-ctx.Done():
			}
			continue
		}
		if err := a.send(ctx); err == nil {
			failures = 0
		} else if ctx.Err() == nil {
			a.cfg.OnAckError(err)
			failures++
		}
		_ = sleep.For(ctx, pace.Backoff(ackInterval, maxAckPause, failures)) // The loop checks ctx.
	}
}

// send makes one attempt to acknowledge the last handled message, if that is necessary.
func (a *acknowledger) send(ctx context.Context) error {
	last := a.unsent.Load()
	if last == nil {
		return nil
	}
	_, err := a.post(ctx, last.id)
	if e, ok := errors.AsType[*Error](err); ok && e.Code == "bad_id" {
		// The server does not know the ID: the message was not stored, and the nodes that knew of
		// it have stopped. Acknowledge the previous stored message instead.
		_, err = a.post(ctx, last.prev)
	}
	if err == nil || isRefusal(err) {
		a.unsent.CompareAndSwap(last, nil)
	} else if ctx.Err() == nil {
		a.addrIndex.Add(1)
	}
	if err != nil {
		return fmt.Errorf("acknowledge %s: %w", message.FormatID(last.id), err)
	}
	return nil
}

func (a *acknowledger) post(ctx context.Context, id int64) (Position, error) {
	addr := &a.addrs[a.addrIndex.Load()%int64(len(a.addrs))]
	return a.route.call(ctx, addr, http.MethodPost, url.Values{"id": {message.FormatID(id)}, "device": {a.cfg.Device}})
}
