package roster

import (
	"context"
	"math/rand/v2"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
)

const (
	// pollTimeout limits a request. It can be long, because the link between two nodes detects a
	// dead node earlier, and then fails the request.
	pollTimeout = 10 * time.Second
	// pollPause is the time between two requests unless a client waits. Under load, each answer
	// then combines many changes.
	pollPause = 2 * time.Millisecond
	// retryPause is the time after a failed request unless a client waits.
	retryPause = 100 * time.Millisecond
	// maxNameBytes is the approximate limit for the names in a request, before they are encoded.
	maxNameBytes = 128 << 10
)

// source reads the entries of one other node.
type source struct {
	*Service
	node  string
	stop  context.CancelFunc
	poked chan struct{} // capacity 1; full if the next request is urgent

	// Service.mu guards the following fields.
	session uint64                      // 0 if the next request starts a session
	pending map[gateway.RosterName]bool // true to follow, false to drop; nil without a session
	round   chan struct{}               // closed after the next request; nil if no client waits
}

// follow records that the next request must subscribe to a roster if isNeeded is set, and otherwise
// unsubscribe from it. The caller must hold Service.mu.
func (src *source) follow(name gateway.RosterName, isNeeded bool) {
	if src.pending != nil {
		src.pending[name] = isNeeded
	}
	if isNeeded {
		sleep.Signal(src.poked)
	}
}

// requestRound returns a channel that is closed when a request has ended that has not begun yet.
func (src *source) requestRound() <-chan struct{} {
	src.mu.Lock()
	defer src.mu.Unlock()
	if src.round == nil {
		src.round = make(chan struct{})
	}
	sleep.Signal(src.poked)
	return src.round
}

// run passes the node's entries to the table until ctx ends. Failed requests remove no entries.
func (src *source) run(ctx context.Context) {
	for ctx.Err() == nil {
		var paused <-chan time.Time // nil while no roster is needed
		r, round := src.nextRequest()
		if r != nil {
			pause := pollPause
			if err := src.poll(ctx, r); err != nil {
				src.endSession()
				pause = retryPause
			}
			paused = time.After(pause)
		}
		if round != nil {
			close(round)
		}
		select {
		case <-paused:
		case <-src.poked:
		case <-ctx.Done():
		}
	}
}

// endSession also releases the waiting clients, whose rosters may not have been asked for yet.
func (src *source) endSession() {
	src.mu.Lock()
	defer src.mu.Unlock()
	src.session, src.pending = 0, nil
	if src.round != nil {
		close(src.round)
		src.round = nil
	}
}

// nextRequest returns the next request, or nil if no roster is needed. The caller must close the
// channel after the request, unless the channel is nil.
func (src *source) nextRequest() (r *request, round chan struct{}) {
	src.mu.Lock()
	defer src.mu.Unlock()
	select {
	case <-src.poked:
	default:
	}
	if len(src.needed) == 0 && len(src.pending) == 0 {
		src.session, src.pending = 0, nil
	} else {
		r = src.takePending()
		if len(src.pending) > 0 {
			return r, nil
		}
	}
	round, src.round = src.round, nil
	if r != nil {
		r.MayWait = round == nil && len(r.Follow) == 0
	}
	return r, round
}

// takePending returns a request with as many of the pending names as fit. It starts a session if
// there is none.
func (src *source) takePending() *request {
	isFirst := src.session == 0
	if isFirst {
		src.session, src.pending = rand.Uint64()|1, map[gateway.RosterName]bool{}
		for name := range src.needed {
			src.pending[name] = true
		}
	}
	r, bytes := &request{Session: src.session, IsFirst: isFirst}, 0
	for name, isNeeded := range src.pending {
		if isNeeded {
			r.Follow = append(r.Follow, toWire(name))
		} else {
			r.Drop = append(r.Drop, toWire(name))
		}
		delete(src.pending, name)
		bytes += len(name.Name) + 32
		if bytes > maxNameBytes {
			break
		}
	}
	return r
}

// poll makes one request, and passes the answer to the table.
func (src *source) poll(ctx context.Context, r *request) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	if r.MayWait {
		answered := make(chan struct{})
		defer close(answered)
		src.wg.Go(func() { src.wakeIfPoked(ctx, r.Session, answered) })
	}
	texts, err := src.cfg.Nodes.Call(ctx, src.node, topic, encodeJSON(r))
	if err != nil {
		return err
	}
	shares, err := decodeAnswer(texts)
	for name, s := range shares {
		src.cfg.Table.SetRemote(src.node, name, s.entries, s.isComplete)
	}
	return err
}

// wakeIfPoked makes the node answer the request in progress as soon as the next one is urgent.
// Giving the request up instead would lose the changes in its answer.
func (src *source) wakeIfPoked(ctx context.Context, session uint64, answered <-chan struct{}) {
	select {
	case <-src.poked:
		sleep.Signal(src.poked) // The next request is still urgent.
		// If this call fails, the node answers after pollWait.
		_, _ = src.cfg.Nodes.Call(ctx, src.node, topic, encodeJSON(request{Session: session, IsWake: true}))
	case <-answered:
	}
}
