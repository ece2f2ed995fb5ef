//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// A page sends what <Inbox /> sends, with the retries of the JavaScript package. It waits for an
// answer only as long as the plain Centrifuge SDK does, so that a late answer counts as a failure.
type page struct {
	rig       *rig
	ctx       context.Context
	close     context.CancelFunc
	user, key string
	onCommand func(string) // may be nil

	socket  atomic.Pointer[socket]
	loads   chan string  // has the query of each partial load, or completeLoad
	pending atomic.Int64 // the loads that wait or are in progress

	want, got atomic.Int64 // numbers of messages
	last      atomic.Int64 // the offset of the newest message
	connects  atomic.Int64

	hasQueuedReceipt atomic.Bool
	receiptTurn      sync.Mutex // held during a receipt and the pause after it
}

const (
	completeLoad = ""
	firstPage    = `"view":"inbox","limit":20`
)

// newPages returns the pages of n users, which are not open yet.
func (r *rig) newPages(n int, key func(i int) string) []*page {
	pages := make([]*page, n)
	for i := range pages {
		pages[i] = r.newPage(r.user(i), key(i))
	}
	return pages
}

func (r *rig) newPage(user, key string) *page {
	p := &page{rig: r, user: user, key: key, loads: make(chan string, 64)}
	p.ctx, p.close = context.WithCancel(r.ctx)
	return p
}

func closePages(pages []*page) {
	for _, p := range pages {
		p.close()
	}
}

// open returns when the page shows its inbox.
func (p *page) open() {
	go p.runLoads()
	go p.stayConnected()
	p.rig.await("a page to load", p.isCurrent)
}

func (p *page) hasAllMessages() bool { return p.got.Load() == p.want.Load() }

func (p *page) isCurrent() bool {
	return p.connects.Load() > 0 && p.hasAllMessages() && p.pending.Load() == 0
}

func (p *page) stayConnected() {
	const minDelay, maxDelay = 500 * time.Millisecond, 20 * time.Second
	for attempts := 0; ; attempts++ {
		if p.serveConnection() {
			attempts = 0
		}
		if !sleep(p.ctx, min(maxDelay, minDelay+rand.N(minDelay<<min(attempts, 5)))) {
			return
		}
	}
}

// serveConnection returns when a new connection ends, and reports whether the node had accepted it.
func (p *page) serveConnection() (wasLive bool) {
	s, err := p.rig.dial(p.ctx, p.rig.cluster[0].public+sdkPath)
	if err != nil {
		return false
	}
	defer s.conn.CloseNow()
	p.socket.Store(s)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.read(p.ctx, p.onMessage)
	}()
	if !p.subscribe() {
		return false
	}
	p.queueLoad(completeLoad)
	p.connects.Add(1)
	<-ended
	return true
}

func (p *page) subscribe() bool {
	resume := ""
	if p.connects.Load() > 0 {
		resume = fmt.Sprintf(`,"subs":{%q:{"recover":true,"offset":%d,"epoch":"g"}}`, p.key, p.last.Load())
	}
	const data = `"deletions":true,"gopush_streams":true,"gopush_inbox":true,"gopush_receipts":true`
	got := p.ask(`"connect":{"token":%q,"data":{%s},"name":"js"%s}`, p.rig.signToken(p.user), data, resume)
	if got == nil {
		return false
	}
	if position, isPersonal := got.Connect.Subs[p.key]; isPersonal {
		p.last.Store(position.Offset)
		return true
	}
	return p.ask(`"subscribe":{"channel":%q,"flag":1,"recoverable":true}`, p.key) != nil
}

func (p *page) ask(format string, args ...any) *reply {
	command := fmt.Sprintf(format, args...)
	if p.onCommand != nil {
		p.onCommand(command)
	}
	return p.socket.Load().ask(p.ctx, command)
}

func (p *page) call(method, data string) *reply {
	return p.ask(`"rpc":{"method":"gopush.%s","data":{"key":%q,%s}}`, method, p.key, data)
}

func (p *page) onMessage(m publication) {
	if p.last.Swap(m.Offset) >= m.Offset || p.hasAllMessages() {
		p.rig.fail(fmt.Errorf("the message %s of %s is repeated or out of order", formatID(m.Offset), p.key))
	}
	if n := p.socket.Load().notice; n != nil && n.Key == p.key {
		p.queueReceipt(n.Device)
	}
	p.got.Add(1)
}

// queueReceipt acknowledges the newest message, but at most once a second.
func (p *page) queueReceipt(device string) {
	if p.hasQueuedReceipt.Swap(true) {
		return
	}
	go func() {
		p.receiptTurn.Lock()
		defer p.receiptTurn.Unlock()
		p.hasQueuedReceipt.Store(false)
		p.call("ack", fmt.Sprintf(`"device":%q,"id":%d,"auto":true`, device, p.last.Load()))
		sleep(p.ctx, time.Second)
	}()
}

func (p *page) queueLoad(query string) {
	p.pending.Add(1)
	p.loads <- query
}

// runLoads makes one load at a time. It repeats a failed load as a complete one.
func (p *page) runLoads() {
	for {
		select {
		case <-p.ctx.Done():
			return
		case query := <-p.loads:
			for failures := 0; !p.load(query); failures++ {
				wait := min(250*time.Millisecond<<min(failures, 6), 10*time.Second) / 2
				if !sleep(p.ctx, wait+rand.N(wait)) {
					return
				}
				query = completeLoad
			}
			p.pending.Add(-1)
		}
	}
}

// load reports whether a load has succeeded. A complete load goes back as far as the list does.
func (p *page) load(query string) bool {
	if query != completeLoad {
		return p.call("inbox", query) != nil
	}
	got := p.call("inbox", firstPage)
	if got != nil && got.RPC.Data.Next != "" && p.got.Load() > 0 {
		got = p.call("inbox", firstPage+fmt.Sprintf(`,"before":%q`, got.RPC.Data.Next))
	}
	return got != nil
}
