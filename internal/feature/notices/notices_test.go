package notices_test

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notices"
	"gopush/internal/peers"
)

const numPages = 5000

// A pair has a node that sends notices, and a running node with numPages pages.
type pair struct {
	sender, receiver *notices.Service
	handlers         sync.Map // has a peers.Handler for each node's name, followed by the topic
	isCut, hasLeft   atomic.Bool
	reloads          atomic.Int64
	lastPass         atomic.Int64 // when the latest pass over the pages began, in Unix nanoseconds
}

// A view implements peers.Nodes for one node of a pair.
type view struct {
	peers.Single
	*pair
	other string
}

func (v view) Handle(topic string, h peers.Handler) { v.handlers.Store(v.Name+topic, h) }

// Members omits the sender, which runs only while it drains.
func (v view) Members() []string { return []string{"receiver"} }

func (v view) Others() []string {
	if v.hasLeft.Load() {
		return nil
	}
	return []string{v.other}
}

func (v view) Call(ctx context.Context, node, topic, query string) ([]string, error) {
	if v.isCut.Load() {
		return nil, errors.New("the link is cut")
	}
	handler, _ := v.handlers.Load(node + topic)
	return handler.(peers.Handler)(ctx, query)
}

func (v view) Ask(context.Context, string, string, string, func([]string) error) (missing []string) {
	if v.isCut.Load() {
		return v.Others()
	}
	return nil
}

func startPair(t *testing.T) *pair {
	p := new(pair)
	p.restartSender()
	p.receiver = notices.New(view{peers.Single{Name: "receiver"}, p, "sender"}, p.pages)
	go p.receiver.Run(t.Context())
	time.Sleep(time.Minute + time.Millisecond)
	return p
}

func (p *pair) restartSender() {
	p.sender = notices.New(view{peers.Single{Name: "sender"}, p, "receiver"}, nil)
}

func (p *pair) crash() { p.hasLeft.Store(true) }

func (p *pair) leave() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	p.sender.Leave(ctx)
}

func (p *pair) stop() {
	p.leave()
	p.hasLeft.Store(true)
}

// drainBesideStandby lets a standby take the sender's name, and returns the drained process.
func (p *pair) drainBesideStandby() *notices.Service {
	old := p.sender
	p.restartSender()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	old.Run(ctx)
	return old
}

func (p *pair) pages(context.Context) iter.Seq[int] {
	return func(yield func(int) bool) {
		p.lastPass.Store(time.Now().UnixNano())
		for i := 0; i < numPages && yield(1); i++ {
			p.reloads.Add(1)
		}
	}
}

func (p *pair) send() { p.sender.Send(context.Background(), "topic", "notice") }

// during sets a fault for the duration d, at the end of which it calls f.
func during(fault *atomic.Bool, d time.Duration, f func()) {
	fault.Store(true)
	time.Sleep(d)
	f()
	fault.Store(false)
}

func TestPagesReloadOnlyAfterAPossibleLoss(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		cause  func(*pair)
		passes int64
	}{
		"a delivered notice":       {(*pair).send, 0},
		"a break without a notice": {func(p *pair) { during(&p.isCut, time.Minute, func() {}) }, 0},
		"a short break":            {func(p *pair) { during(&p.isCut, time.Millisecond, p.send) }, 1},
		"a dropped notice":         {func(p *pair) { p.sender.ReloadRemote() }, 1},
		"a quick restart":          {(*pair).restartSender, 1},
		"a crash":                  {(*pair).crash, 1},
		"a long partition":         {func(p *pair) { during(&p.hasLeft, time.Hour, p.send) }, 2},

		"a clean stop":               {(*pair).stop, 0},
		"a clean restart":            {func(p *pair) { p.leave(); p.restartSender() }, 0},
		"a stop just after a loss":   {func(p *pair) { p.sender.ReloadRemote(); p.stop() }, 1},
		"a stop with a stuck notice": {func(p *pair) { p.sender.AddPending(1); p.stop() }, 1},
		"a stop without a link":      {func(p *pair) { during(&p.isCut, 0, p.stop) }, 1},
		"a stop beside a standby":    {func(p *pair) { p.drainBesideStandby().Leave(context.Background()) }, 0},
		"a crash beside a standby":   {func(p *pair) { p.drainBesideStandby() }, 1},
		"a stop with a queued notice": {func(p *pair) {
			p.sender.AddPending(1)
			time.AfterFunc(time.Second, func() { p.sender.AddPending(-1) })
			p.stop()
		}, 0},
		"a crash of an unreachable successor": {func(p *pair) {
			p.leave()
			during(&p.isCut, time.Minute, p.crash)
		}, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := startPair(t)
			test.cause(p)
			p.send()
			time.Sleep(5 * time.Minute)
			if got, want := p.reloads.Load(), test.passes*numPages; got != want {
				t.Errorf("%s caused %d reloads, want %d", name, got, want)
			}
		})
	}
}

func TestLinkThatKeepsBreakingCausesNoStorm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const seconds = 400
		p := startPair(t)
		var lastLoss time.Time
		for range seconds {
			before := p.reloads.Load()
			during(&p.isCut, time.Second/2, p.send)
			lastLoss = time.Now()
			time.Sleep(time.Second / 2)
			if got := p.reloads.Load() - before; got > 125 {
				t.Fatalf("%d pages reloaded in one second, want at most 125 on each of two nodes", got)
			}
		}
		if got := p.reloads.Load() / seconds; got > 63 {
			t.Errorf("on average, %d pages reloaded per second, want at most 63", got)
		}
		time.Sleep(2 * time.Minute)
		if p.lastPass.Load() < lastLoss.UnixNano() {
			t.Error("the pages did not reload after the last loss")
		}
	})
}

func TestCheckFindsALossAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := startPair(t)
		p.sender.ReloadRemote()
		p.receiver.Check()
		synctest.Wait()
		if p.lastPass.Load() == 0 {
			t.Error("the reload has not begun, so it would reach pages that connect later")
		}
	})
}
