package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
)

// A scenarioRun has the key and the clients of one scenario. Its methods are the steps of
// scenarios. Each step waits for its effect, so the order of events does not depend on the speed of
// the machine. After a step has failed, the later steps do nothing.
type scenarioRun struct {
	Scenario
	r           *run
	key         *keyLog
	subscribers []*subscriber
	pusher      *pusher

	runCtx context.Context    // runCtx ends with the run. The subscribers stay connected until then.
	ctx    context.Context    // ctx ends when a step has failed or the scenario takes too long.
	cancel context.CancelFunc // cancels ctx
	err    error              // error of the step that failed

	disconnect func() // closes the connections of all subscribers and waits until they are closed.
}

// prepareScenarios adds a key and subscribers to the run for each scenario.
func (r *run) prepareScenarios() {
	for i, scenario := range r.cfg.Scenarios {
		index := len(r.ledger.keys)
		key := &keyLog{index: index, name: fmt.Sprintf("%s %d", scenario.Name, index), removesMessages: scenario.removesMessages}
		r.ledger.keys = append(r.ledger.keys, key)
		s := &scenarioRun{Scenario: scenario, r: r, key: key, pusher: r.newPusher(-2-i, pushProtocols()[0])}
		for _, protocol := range append(subscriberProtocols(), noticeOnlyProtocols()...) {
			if protocol.getsGapNotices || protocol.noticesOnly {
				sub := r.addSubscriber(protocol, key)
				sub.rate = scenario.rate
				s.subscribers = append(s.subscribers, sub)
			}
		}
		r.scenarioRuns = append(r.scenarioRuns, s)
	}
}

// runFirstScenarios plays the scenarios that precede the load.
func (r *run) runFirstScenarios(ctx context.Context) (err error) {
	for _, s := range r.scenarioRuns {
		if s.isFirst && err == nil {
			err = s.run(ctx, healTimeout)
		}
	}
	return err
}

// runScenarios starts the other scenarios at even intervals and waits until all are complete.
func (r *run) runScenarios(ctx context.Context) error {
	errs := make([]error, len(r.scenarioRuns))
	var running sync.WaitGroup
	for i, s := range r.scenarioRuns {
		if s.isFirst {
			continue
		}
		running.Go(func() {
			start := r.cfg.Duration * time.Duration(i) / time.Duration(len(r.scenarioRuns))
			sleep.For(ctx, start)
			// A fault can block a scenario until the end of the load, so the timeout includes that
			// time.
			errs[i] = s.run(ctx, r.cfg.Duration-start+r.repairTimeout()+r.cfg.SettleTimeout)
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

func (s *scenarioRun) run(ctx context.Context, timeout time.Duration) error {
	defer s.pusher.close()
	s.runCtx = ctx
	s.ctx, s.cancel = context.WithTimeout(ctx, timeout)
	defer s.cancel()
	s.r.logf("scenario %q", s.key.name)
	s.steps(s)
	if err := cmp.Or(s.err, s.ctx.Err()); err != nil {
		return fmt.Errorf("scenario %q: %w", s.key.name, err)
	}
	s.r.logf("scenario %q is complete", s.key.name)
	return nil
}

// await waits until the condition holds for every subscriber. The string describes the condition in
// the error message.
func (s *scenarioRun) await(what string, done func(*subscriber) bool) {
	if s.ctx.Err() != nil {
		return
	}
	for waiting := slices.Clone(s.subscribers); ; sleep.For(s.ctx, 5*time.Millisecond) {
		waiting = slices.DeleteFunc(waiting, done)
		if len(waiting) == 0 {
			return
		}
		if s.ctx.Err() != nil {
			s.err = fmt.Errorf("%v did not %s; %s", waiting[0], what, waiting[0].describeRecentEvents())
			return
		}
	}
}

// startSubscribers connects all subscribers. They reconnect by themselves until disconnect is
// called.
func (s *scenarioRun) startSubscribers() {
	ctx, cancel := context.WithCancel(s.runCtx)
	var connected sync.WaitGroup
	for _, sub := range s.subscribers {
		connected.Go(func() {
			for ; ctx.Err() == nil; sleep.For(ctx, 100*time.Millisecond) {
				sub.listen(ctx)
			}
		})
	}
	s.r.listening.Go(connected.Wait)
	s.disconnect = func() {
		cancel()
		connected.Wait()
	}
}

// connect connects all subscribers and waits until they have subscribed.
func (s *scenarioRun) connect() {
	s.startSubscribers()
	s.await("subscribe", (*subscriber).isOpen)
}

// connectAndStall connects all subscribers and waits until each has received a message or a gap
// notice. The subscribers then read nothing more until release is called.
func (s *scenarioRun) connectAndStall() (release func()) {
	released := make(chan struct{})
	for _, sub := range s.subscribers {
		sub.stall = &stall{released: released}
	}
	s.startSubscribers()
	s.await("receive a message or a notice", func(sub *subscriber) bool { return sub.stall.reached.Load() })
	return func() { close(released) }
}

// A stall blocks the goroutine of a subscriber, to simulate a network connection that has stopped
// delivering data.
type stall struct {
	reached  atomic.Bool
	released <-chan struct{}
}

// wait blocks until the stall is released. A nil stall does not block.
func (s *stall) wait() {
	if s != nil {
		s.reached.Store(true)
		<-s.released
	}
}

// push stores the given number of messages and returns the last push. The parameter "padding" is
// the number of bytes to add to each payload.
func (s *scenarioRun) push(count, padding int) (last *push) {
	for range count {
		last = s.pusher.newPaddedPush(s.key, 86400, padding)
		s.pusher.pushWithRetries(s.ctx, last)
	}
	return last
}

// deliver stores a message and waits until every subscriber has received that message or a later
// message. While it waits, it stores further messages from time to time, because a subscriber may
// get a gap notice instead of the first message.
func (s *scenarioRun) deliver() {
	first := s.push(1, 0)
	pushed := time.Now()
	s.await("receive a message", func(sub *subscriber) bool {
		if time.Since(pushed) > probeTimeout {
			s.push(1, 0)
			pushed = time.Now()
		}
		return sub.resumeID() >= first.id
	})
}

// buildBacklog delivers one message, so that every subscriber has an ID to resume from. It then
// disconnects the subscribers and stores many large messages.
func (s *scenarioRun) buildBacklog() {
	s.connect()
	s.deliver()
	s.disconnect()
	s.push(backlogMessages, largePayload)
}

// trim removes the oldest messages of the key. The parameter "keep" is the number of messages that
// remain.
func (s *scenarioRun) trim(keep int) {
	nodes, rng := s.r.cfg.Topology.Nodes, s.pusher.rng
	for s.ctx.Err() == nil && s.r.trim(s.ctx, nodes[rng.IntN(len(nodes))], s.key, keep, rng) != nil {
		sleep.For(s.ctx, 100*time.Millisecond)
	}
}

// withFault injects a fault of the given kind, calls the function, and heals the fault.
func (s *scenarioRun) withFault(kind FaultKind, steps func()) {
	f := kind.New(s.r.cfg.Topology, s.pusher.rng)
	defer s.r.ledger.recordHealed(s.r.ledger.recordFault(kind.Name, f.Name()))
	injected := f.Inject(s.ctx)
	if injected == nil {
		steps()
	}
	if err := errors.Join(injected, f.Heal(s.ctx)); err != nil {
		s.err = cmp.Or(s.err, err)
		s.cancel()
	}
}
