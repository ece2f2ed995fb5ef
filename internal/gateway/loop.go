package gateway

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/channel"
	"gopush/internal/fair"
	"gopush/internal/message"
	"gopush/internal/wire/ws"
)

// Budgets of one turn: who waits behind them waits no longer than they take.
const (
	readBuffer      = 64 << 10
	pushBuffer      = 16 << 10 // of a connection that pushes: each request is much more work than its bytes
	slice           = 512      // writes of walks before the loop looks at its sockets again
	publisherRounds = 2        // times that a publisher drains the inbox before it leaves the rest to the loop
	publisherWrites = 16       // writes that a publisher does itself before it leaves the rest to the loop
)

// tick is how often deadlines are looked at.
const tick = time.Second

// loop owns connections. Whoever holds mu may touch them: the loop's own goroutine, or a
// publisher that found it free and delivers its message itself.
type loop struct {
	g     *Gateway
	id    channel.SinkID // set by New
	start time.Time
	poll  poller
	inbox inbox
	load  atomic.Int64 // connections; written by the holder of mu, read by anyone

	mu         sync.Mutex // guards all below, and every connection
	conns      slab[conn]
	added      uint32   // number of the newest connection; the first has a random one, so that numbers of the last run are not used again
	over       []uint32 // connections that have ended and are not forgotten yet
	groups     slab[group]
	fresh      uint32      // a group that nobody has yet: the next subscription may take it
	walks      []uint32    // groups with messages to deliver, in turn
	resting    []uint32    // groups with messages to deliver once they have rested
	alarm      *time.Timer // wakes the loop when the first has
	alarmAt    time.Time
	ended      []*walk // whose frames may be in the batch still
	spareWalks []*walk
	batch      []sending
	sealed     frames // what is encrypted for connections and in the batch
	opened     []byte // what was decrypted last
	behind     []id   // connections of which more than was read is there
	chores     []chore
	joins      fair.Queue[joined] // come of work for those that join; each waits for its turn
	delivered  int64              // messages to connections, not yet in Stats
	before     int64              // position of the client that messages are being sent to, without them; 0: nobody is sent any. See reached
	wheel      wheel
	tokens     tokenHashes
	expiring   expiring
	scales     scales
	origins    map[uint32]origin // by index, of connections whose peer's address is not all there is to know
	hungry     hungry
	shortSince time.Time      // since when long replies have found no free memory; zero: the last one did
	arrived    fair.Queue[id] // connections that wait for their turn to join
	buf        []byte         // what was read last
	parser     ws.Parser
	deflater   ws.Deflater
	plain      []byte             // scratch of a frame
	packed     []byte             // scratch of a compressed one
	calls      calls              // what connections with requests share
	asked      Step               // scratch of a request
	scratch    [256]any           // Step.Scratch, by the number of the protocol
	found      []*message.Message // scratch of what a wait was for
	reply      []byte             // scratch of its reply
	lines      map[lineName]*line // of reads that wait for groups
	deadlines  deadlines          // of reads that wait
	drainAt    uint32             // the next connection that a drain looks at
	draining   bool               // all are told to go, and nothing more is delivered
	leaving    chan<- struct{}    // told when the last connection has gone; nil: nobody waits for it
	closed     bool               // connections that still come are closed at once
}

// poller waits for what concerns a loop: its sockets, if it has any itself, and wake.
// It is the engine of the connections whose sockets it watches.
type poller interface {
	engine
	// wait returns when there is something to do, or at the next tick; at once unless block.
	wait(block bool)
	// sendAll sends what sends ask for, to sockets that it watches, without checking, and sets their results.
	sendAll(sends []sending)
	// dispatch handles what wait found. The caller holds the loop's lock.
	dispatch(*loop)
	// wake ends a wait, this one or the next. Anyone may call it.
	wake()
	// end gives back what the poller has. No other method is called any more but wake.
	end()
}

func loopCount(n int) int {
	if n == 0 {
		n = runtime.GOMAXPROCS(0) / 2
	}
	return min(max(n, 1), channel.MaxSinks-1) // one is for links of other nodes
}

func newLoop(g *Gateway) (*loop, error) {
	l := &loop{g: g, start: time.Now(), added: rand.Uint32(), lines: make(map[lineName]*line), buf: make([]byte, readBuffer), opened: make([]byte, maxPlain)}
	l.inbox.init()
	l.fresh = l.groups.take()
	var err error
	if l.poll, err = newPoller(&g.cfg, &g.Stats.Rings); err == nil {
		l.alarm = time.AfterFunc(tick, l.poll.wake)
	}
	return l, err
}

// run turns until ctx ends and all that was posted before is done. All connections have been closed by then.
func (l *loop) run(ctx context.Context) {
	defer context.AfterFunc(ctx, l.poll.wake)()
	busy := false
	for ctx.Err() == nil {
		l.poll.wait(!busy)
		busy = l.turn()
	}
	for l.turn() {
		continue
	}
}

// turn does what there is to do, a slice of it, and tells whether anything is left. Who found
// the lock taken meanwhile relies on the look at the inbox after it.
func (l *loop) turn() (busy bool) {
	looked := l.seconds() // what has come since is read in the next turn
	l.mu.Lock()
	l.newTurn()
	l.goOn() // who waited for this turn comes before who asks only now
	l.decryptMore()
	l.letArrive()
	l.poll.dispatch(l)
	l.drain()
	late := l.endWaits(slice)
	l.walk(slice)
	l.letIn(effortJoinsATurn)
	l.work(slice)
	busy = l.wheel.advance(&l.conns, looked, slice, l.expired)
	l.sendBatch()
	heavy := l.keepWithin(slice)
	busy = busy || late || heavy || len(l.walks) > 0 || l.hasMore()
	l.mu.Unlock()
	return busy || l.inbox.waiting.Load() > 0
}

// hasMore tells whether anything waits for the next turn besides walks.
func (l *loop) hasMore() bool {
	return len(l.chores) > 0 || l.joins.Len() > 0 || len(l.calls.ready) > 0 || len(l.calls.later) > 0 || len(l.behind) > 0
}

// seconds is the time since the loop began, which deadlines are counted in.
func (l *loop) seconds() uint32 { return uint32(time.Since(l.start) / tick) }

// in returns the moment d from now, rounded up.
func (l *loop) in(d time.Duration) uint32 {
	return uint32((time.Since(l.start) + d + tick - 1) / tick)
}

// Post implements channel.Sink.
func (l *loop) Post(c *channel.Channel, ref uint32, m *message.Message) {
	l.inbox.putMessage(c, ref, m)
}

// Kick implements channel.Sink.
func (l *loop) Kick(c *channel.Channel, ref uint32, tags []uint64, closed chan<- int) {
	l.inbox.put(item{do: func(l *loop) { l.kick(c, ref, tags, closed) }})
}

// Tear implements channel.Sink.
func (l *loop) Tear(c *channel.Channel, ref uint32) {
	l.inbox.put(item{do: func(l *loop) {
		l.closeThose(c, ref, func(c *conn) bool {
			if l.subscriptionIn(c, ref).how&^marks != follows {
				l.dismiss(c, Kicked, 0)
			}
			return true
		}, func(int) {})
	}})
}

// Crowded implements channel.Sink.
func (l *loop) Crowded() bool { return l.inbox.crowded() }

// Admit implements channel.Sink.
func (l *loop) Admit() { l.inbox.admit() }

// Flush implements channel.Sink: if the loop is free, the caller does the work, so that a
// single message needs no wake-up; if not, the holder of the lock looks again when it lets go.
func (l *loop) Flush() {
	for range publisherRounds {
		if l.inbox.waiting.Load() == 0 || !l.mu.TryLock() {
			return
		}
		if more := l.help(); more {
			break
		}
	}
	l.poll.wake()
}

// help does some of the loop's work for a caller that has taken the lock, and lets go of it.
func (l *loop) help() (more bool) {
	defer crash()
	l.drain()
	more = l.walk(publisherWrites) || l.hasMore()
	more = l.keepWithin(publisherWrites) || more
	l.mu.Unlock()
	return more
}

// crash ends the process when its caller panics. Publishers are goroutines of net/http, which
// recovers their panics: the loop would stay locked for ever, and nobody would know why.
func crash() {
	if v := recover(); v != nil {
		stack := debug.Stack()
		go func() { panic(fmt.Sprintf("%v in an event loop\n\n%s", v, stack)) }()
		select {}
	}
}

// do has f run by whoever holds the loop's lock next.
func (l *loop) do(f func(*loop)) {
	l.inbox.put(item{do: f})
	l.Flush()
}

// after runs f on the loop when d has passed.
func (l *loop) after(d time.Duration, f func(*loop)) {
	time.AfterFunc(d, func() {
		l.inbox.put(item{do: f})
		l.poll.wake()
	})
}

// drain empties the inbox: messages become work of the walks, and who pushed gets its answers.
func (l *loop) drain() {
	for l.inbox.waiting.Load() > 0 || l.goOn() {
		items := l.inbox.take()
		for i := range items {
			if it := &items[i]; it.do != nil {
				it.do(l)
				l.keepGrowing()
			} else {
				l.enqueue(it)
			}
		}
		l.inbox.giveBack(items)
	}
	l.flushPosted()
}

// find returns the connection with id, or nil if it has gone.
func (l *loop) find(id id) *conn {
	if c := l.living(id.index); c != nil && c.gen == id.gen {
		return c
	}
	return nil
}

// living returns the connection at index, or nil if there is none, or it has ended.
func (l *loop) living(index uint32) *conn {
	if c := l.conns.find(index); c != nil && c.state != free && !c.hasEnded() {
		return c
	}
	return nil
}

// remembered returns the connection with id, also one that has ended, or nil if it is forgotten.
func (l *loop) remembered(id id) *conn {
	if c := l.conns.find(id.index); c != nil && c.gen == id.gen {
		return c
	}
	return nil
}

// each calls f for every connection, which may close it.
func (l *loop) each(f func(*conn)) {
	for i := uint32(1); i <= l.conns.top; i++ {
		if c := l.living(i); c != nil {
			f(c)
		}
	}
}

// closeAll closes all connections, and has those that still come closed at once.
func (l *loop) closeAll() {
	l.closed = true
	l.each(func(c *conn) { l.close(c, Shutdown) })
}

// add makes a connection accepted by from, sniffing, with its first deadline.
func (l *loop) add(from *Listener, fd int32) *conn {
	index := l.conns.take()
	c := l.conns.at(index)
	l.added++
	*c = conn{id: id{index: index, gen: l.added}, fd: fd, state: sniffing, flags: flags(from.kind) << kindShift, from: from.number, heard: l.seconds(), since: l.seconds()}
	l.load.Add(1)
	l.wheel.set(&l.conns, c, l.in(l.g.limits.Load().FirstPacketTimeout))
	return c
}

// close ends c at once. What waits for it is lost to it; nothing stored is.
func (l *loop) close(c *conn, why Reason) {
	if c.hasEnded() {
		return
	}
	if c.why == 0 { // else it was on its way already
		c.why = why
	}
	l.reportEnd(c, c.why, 0)
	if c.why != Failed {
		l.goodbye(c)
	}
	l.retire(c)
}

// retire has the loop forget c before its turn ends. Until then c is there for all that is in progress.
func (l *loop) retire(c *conn) {
	if c.hasEnded() {
		return
	}
	if p := c.inProgress(); p != nil && p.errand != nil {
		p.errand.Store(nil)
	}
	c.flags |= ended
	l.over = append(l.over, c.index)
}

// forgetEnded forgets the connections that have ended. Nothing is in progress for any connection.
func (l *loop) forgetEnded() {
	for i := 0; i < len(l.over); i++ { // a flush may end more
		c := l.conns.at(l.over[i])
		l.settle(c)
		if c.flags&givenAway == 0 {
			l.closeSocket(c)
		}
		l.forget(c)
	}
	l.over = l.over[:0]
}

// closeSocket closes the socket of c, which has ended.
func (l *loop) closeSocket(c *conn) {
	l.g.Stats.Closed[c.why].Add(1)
	switch {
	case c.why == Slow:
		bytes, messages := c.out.waits()
		l.g.cfg.Log.Info("closed a slow connection", "peer", l.peer(c), "key", l.keyOf(c), "pending_bytes", bytes, "pending_messages", messages)
	case c.state != flushing && c.state != lingering: // else finish has said so
		l.debugClose(c, c.why)
	}
	if p := c.inProgress(); p != nil {
		l.abandon(p)
	}
	if c.state == handshaking {
		l.abortHandshake(c)
	}
	l.engine(c).close(l, c)
	l.g.open.Add(-1)
}

// forget forgets c, whose socket is closed or somebody else's by now.
func (l *loop) forget(c *conn) {
	if c.protocol != 0 {
		l.g.speaking[c.protocol].Add(-1)
	}
	l.unsubscribe(c)
	c.look = 0
	l.wheel.remove(&l.conns, c)
	l.unweigh(c)
	if len(l.origins) > 0 {
		o := l.takeOrigin(c)
		l.g.discount(&o)
	}
	l.tokens.forget(c)
	index := c.index
	*c = conn{}
	l.conns.give(index)
	l.load.Add(-1)
	l.tellLeft()
}

func (l *loop) debugClose(c *conn, why Reason) {
	if log := l.g.cfg.Log; log.Enabled(context.Background(), slog.LevelDebug) {
		log.Debug("connection closed", "reason", why.String(), "peer", l.peer(c), "key", l.keyOf(c))
	}
}

// keyOf returns the first key that c subscribes to; "": it has none, or none any more.
func (l *loop) keyOf(c *conn) string {
	if c.first.ref == 0 {
		return ""
	}
	return l.groups.at(c.first.ref).channel.Key()
}

// expired looks at c's tokens, or closes c, which was silent for too long. It is out of the wheel.
func (l *loop) expired(c *conn) {
	if l.wheel.takeLook(c) {
		l.lookAtTokens(c)
	}
	if l.wheel.takeDeadline(c) {
		l.closeSilent(c)
	}
	l.wheel.place(&l.conns, c)
}

// tooLate returns why c is closed, of which nothing has come.
func (l *loop) tooLate(c *conn) Reason {
	if l.g.all()[c.from].speaks() == handshaking {
		return HandshakeFailed
	}
	return FirstPacketTimeout
}

// closeSilent closes c, which was silent for too long.
func (l *loop) closeSilent(c *conn) {
	switch c.state {
	case handshaking:
		l.close(c, HandshakeFailed)
	case queued:
		l.wheel.set(&l.conns, c, l.in(l.g.limits.Load().FirstPacketTimeout)) // it is the node that is slow
	case arriving:
		l.close(c, l.tooLate(c))
	case announced, sniffing, inHead:
		l.close(c, FirstPacketTimeout)
	case flushing, lingering:
		l.close(c, Lingered)
	case open:
		if p := c.inProgress(); p != nil && p.waits { // likewise: its request has come, and waits for a turn
			l.wheel.set(&l.conns, c, l.in(tick))
			return
		}
		l.due(c)
	}
}
