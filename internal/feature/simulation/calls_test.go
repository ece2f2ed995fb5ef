package simulation_test

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/message"
)

// A link is a kind of destination for the calls of a process.
type link string

const (
	toNode        link = "node"
	toStore       link = "store"
	toWebhook     link = "webhook"
	toPushService link = "push service"
)

var (
	errRefused = fmt.Errorf("%w: the call was refused", message.ErrUnavailable)
	errLost    = fmt.Errorf("%w: the call or its reply was lost", message.ErrUnknown)
)

// fate says what happens to one call.
type fate struct {
	there, back time.Duration // the delays of the request and of the reply
	isLost      bool          // the request does not arrive
	isPartial   bool          // the store applies only a part of a batch
	err         error         // if it is not nil, it replaces the reply
}

const (
	maxLatency = 10 * time.Millisecond
	// maxDelay exceeds most timeouts, so a call can take effect after its caller has given up.
	maxDelay = 3 * storeTimeout
)

func (p *process) drawFate(to link, what string) fate {
	r := p.w.newRandom(p.name, what)
	f := fate{there: 1 + upTo(r, maxLatency), back: 1 + upTo(r, maxLatency)}
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.isDead || to == toPushService && p.w.isServiceDown {
		f.isLost, f.err = true, errRefused
	} else if r.Float64() < p.w.lossRates[to] {
		f = pick(r, []fate{
			{there: f.there, isLost: true, err: errRefused},
			{there: upTo(r, maxDelay), isLost: true, err: errLost},
			{there: f.there, back: f.back, err: errLost},
			{there: f.there, back: f.back, isPartial: true, err: errLost},
			{there: upTo(r, maxDelay), back: f.back},
			{there: f.there, back: upTo(r, maxDelay)},
		})
	}
	return f
}

// call sends a request over a link, and waits for the reply or the end of ctx. The function "serve"
// runs at the destination, possibly after call has returned.
func call[T any](ctx context.Context, p *process, to link, what string, serve func(fate) (T, error)) (T, error) {
	var none T
	if err := ctx.Err(); err != nil {
		return none, fmt.Errorf("%w: %w", errRefused, err)
	}
	var (
		reply T
		err   error
	)
	f, done := p.drawFate(to, what), make(chan struct{})
	p.w.running.Go(func() {
		defer close(done)
		p.travel(f.there)
		if !f.isLost {
			reply, err = serve(f)
		}
		if *tracesCalls {
			p.w.logf("    %s: %s %s: %v, %+v", p.name, to, what, err, f)
		}
		p.travel(f.back)
		if f.err != nil {
			reply, err = none, f.err
		}
	})
	select {
	case <-done:
		return reply, err
	case <-ctx.Done():
		return none, fmt.Errorf("%w: %w", errLost, ctx.Err())
	}
}

// travel waits while data travels to or from p. That takes the given time, and lasts at least until
// p is no longer stalled.
func (p *process) travel(d time.Duration) {
	p.w.locked(func() { d += max(0, time.Until(p.stalledUntil)) })
	time.Sleep(d)
}
