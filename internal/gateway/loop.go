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
	"gopush/internal/gateway/budget"
	"gopush/internal/gateway/slab"
	"gopush/internal/gateway/tlsconn"
	"gopush/internal/message"
	"gopush/internal/wire/ws"
)

// Limits on the work in one turn (iteration) of a loop. They bound how long other work has to wait.
const (
	readBuffer = 64 << 10
	// pushBuffer is how many bytes are read at a time from a connection that pushes. It is smaller
	// than readBuffer because pushes cause much more work per byte.
	pushBuffer      = 16 << 10
	slice           = 512 // fan-out writes before the loop polls its sockets again
	publisherRounds = 2   // times that a publisher drains the inbox before it wakes the loop
	publisherWrites = 16  // writes that a publisher does itself before it wakes the loop
)

// tick is the interval at which deadlines are checked.
const tick = time.Second

// loop is an event loop and owns its connections. Only the holder of mu may access them. That is
// either the loop's own goroutine, or a publisher that found mu unlocked and delivers its message
// itself.
type loop struct {
	g     *Gateway
	id    channel.SinkID // set by New
	start time.Time
	poll  poller
	inbox inbox
	load  atomic.Int64 // number of connections; written by the holder of mu, read by anyone

	mu    sync.Mutex // guards all below, and every connection
	conns slab.Slab[conn]
	// added is the id.gen of the newest connection. It starts at a random value, so that connection
	// numbers from before a restart are not reused.
	added      uint32
	over       []uint32 // connections that have ended and are not removed yet
	groups     slab.Slab[group]
	fresh      uint32      // an unused subscriber set, reserved for the next new key
	walks      []uint32    // subscriber sets with messages to deliver, in rotation
	resting    []uint32    // subscriber sets that pause before their next pass; see rest.go
	alarm      *time.Timer // wakes the loop at alarmAt; see wakeAt
	alarmAt    time.Time
	ended      []*walk // finished passes whose frames may still be in the batch
	spareWalks []*walk
	batch      []sending
	sealed     frames // ciphertext that is in the batch
	opened     []byte // buffer for decrypted input
	behind     []id   // TLS connections with buffered input to decrypt
	chores     []chore
	joins      fair.Queue[joined] // results of pool jobs that wait for a turn
	delivered  int64              // deliveries not yet added to Stats
	// ID of the client's last message before the current send, or 0; see loop.reached
	before   int64
	wheel    wheel
	tokens   tokenHashes
	expiring expiring
	scales   budget.Ledger
	recheck  bool
	// by connection index; only for connections that have a non-zero origin
	origins map[uint32]origin
	hungry  hungry
	// shortSince is the time since which long replies have been waiting for memory. It is zero if
	// the last long reply found enough memory.
	shortSince time.Time
	arrived    fair.Queue[id] // connections that wait for admission
	buf        []byte         // read buffer
	parser     ws.Parser
	deflater   ws.Deflater
	plain      []byte             // scratch space for the payload of a frame
	packed     []byte             // scratch space for a compressed payload
	calls      calls              // request state shared by all connections
	asked      Step               // scratch space for the current request
	scratch    [256]any           // Step.Scratch, by the number of the protocol
	found      []*message.Message // scratch space for the messages that end a blocking read
	reply      []byte             // scratch space for the reply to a blocking read
	lines      map[lineName]*line // queues of blocking reads for consumer groups
	deadlines  deadlines          // timeouts of blocking reads
	drainAt    uint32             // index of the next connection that a drain visits
	draining   bool               // connections are being dismissed, and new messages are dropped
	leaving    chan<- struct{}    // notified when the last connection is closed; may be nil
	closed     bool               // new connections are closed immediately
}

// poller waits for the events of a loop: activity on the sockets that it watches, if any, and calls
// of its wake method. It also does the I/O on those sockets.
type poller interface {
	engine
	// wait returns when there is an event or at the next tick. If the argument "block" is false, it
	// returns immediately.
	wait(block bool)
	// sendAll performs the sends and sets their results. It does not check that the sockets are
	// ones that it watches.
	sendAll(sends []sending)
	// dispatch handles the events that the wait method has found. The caller holds the loop's lock.
	dispatch(*loop)
	// wake interrupts the current or the next call of wait. Any goroutine may call it.
	wake()
	// end releases the poller's resources. Only wake may be called afterwards.
	end()
}

func loopCount(n int) int {
	if n == 0 {
		n = runtime.GOMAXPROCS(0) / 2
	}
	return min(max(n, 1), channel.MaxSinks-1) // One sink is reserved for the links of other nodes.
}

func newLoop(g *Gateway) (*loop, error) {
	l := &loop{g: g, start: time.Now(), added: rand.Uint32(), lines: make(map[lineName]*line), buf: make([]byte, readBuffer), opened: make([]byte, tlsconn.MaxPlaintext)}
	l.inbox.init()
	l.fresh = l.groups.Alloc()
	var err error
	if l.poll, err = newPoller(&g.cfg, &g.Stats.Rings); err == nil {
		l.alarm = time.AfterFunc(tick, l.poll.wake)
	}
	return l, err
}

// run runs the event loop until ctx ends and all work posted before that is done. All connections
// must be closed before ctx ends.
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

// turn is one iteration of the loop. It does a bounded amount of each kind of pending work, and
// reports whether any is left. It checks the inbox again after unlocking, because a goroutine that
// failed to take the lock leaves its items for the lock holder.
func (l *loop) turn() (busy bool) {
	// Compare deadlines with the time at the start of the turn. Input that arrives later is only
	// read in the next turn, so a later time could close a client that was on time.
	looked := l.seconds()
	l.mu.Lock()
	l.newTurn()
	l.goOn() // Postponed requests come before new ones.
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

// hasMore reports whether work other than fan-out passes is waiting for the next turn.
func (l *loop) hasMore() bool {
	return len(l.chores) > 0 || l.joins.Len() > 0 || len(l.calls.ready) > 0 || len(l.calls.later) > 0 || len(l.behind) > 0
}

// seconds returns the whole seconds since the loop was created. Deadlines use this clock.
func (l *loop) seconds() uint32 { return uint32(time.Since(l.start) / tick) }

// in returns the value that loop.seconds will have after the duration d, rounded up.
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

// Flush implements channel.Sink. If the loop's lock is free, the caller does the work itself, so
// that a single message needs no wake-up. Otherwise the holder of the lock checks the inbox again
// after unlocking.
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

// help does some of the loop's work on the caller's goroutine and reports whether more is left. The
// caller must hold l.mu, which help unlocks.
func (l *loop) help() (more bool) {
	defer crash()
	l.drain()
	more = l.walk(publisherWrites) || l.hasMore()
	more = l.keepWithin(publisherWrites) || more
	l.mu.Unlock()
	return more
}

// crash, when deferred, terminates the process if the caller panics. Publishers run on goroutines
// of net/http, which recovers panics. Without crash, the loop would stay locked forever with no
// sign of the cause.
func crash() {
	if v := recover(); v != nil {
		stack := debug.Stack()
		go func() { panic(fmt.Sprintf("%v in an event loop\n\n%s", v, stack)) }()
		select {}
	}
}

// do queues f to be run under the loop's lock. If the lock is free, f may run before do returns.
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

// drain empties the inbox. It queues messages for fan-out, runs the queued functions, and answers
// finished pushes.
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

// find returns the connection with the given id, or nil if that connection has ended.
func (l *loop) find(id id) *conn {
	if c := l.living(id.index); c != nil && c.gen == id.gen {
		return c
	}
	return nil
}

// living returns the connection at index, or nil if there is none, or it has ended.
func (l *loop) living(index uint32) *conn {
	if c := l.conns.Find(index); c != nil && c.state != free && !c.hasEnded() {
		return c
	}
	return nil
}

// remembered is like find, but also returns a connection that has ended and is not removed yet.
func (l *loop) remembered(id id) *conn {
	if c := l.conns.Find(id.index); c != nil && c.gen == id.gen {
		return c
	}
	return nil
}

// each calls f for every connection. f may close the connection.
func (l *loop) each(f func(*conn)) {
	for i := uint32(1); i <= l.conns.Top(); i++ {
		if c := l.living(i); c != nil {
			f(c)
		}
	}
}

// closeAll closes all connections, and makes the loop close new ones immediately.
func (l *loop) closeAll() {
	l.closed = true
	l.each(func(c *conn) { l.close(c, Shutdown) })
}

// add creates a connection that came from the given listener. The connection starts in the state
// "sniffing", with FirstPacketTimeout as its deadline.
func (l *loop) add(from *Listener, fd int32) *conn {
	index := l.conns.Alloc()
	c := l.conns.At(index)
	l.added++
	*c = conn{id: id{index: index, gen: l.added}, fd: fd, state: sniffing, flags: flags(from.kind) << kindShift, from: from.number, heard: l.seconds(), since: l.seconds()}
	l.load.Add(1)
	l.wheel.set(&l.conns, c, l.in(l.g.limits.Load().FirstPacketTimeout))
	return c
}

// close ends c immediately and discards its pending output. Stored messages stay in the store.
func (l *loop) close(c *conn, why Reason) {
	if c.hasEnded() {
		return
	}
	if c.why == 0 { // If c was already closing, it keeps the first reason.
		c.why = why
	}
	l.reportEnd(c, c.why, 0)
	if c.why != Failed {
		l.goodbye(c)
	}
	l.retire(c)
}

// retire marks c as ended. The loop removes c only later, at the latest when the turn ends, so the
// running code can still use c.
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

// forgetEnded removes the connections that have ended. No code up the call stack may be using any
// connection.
func (l *loop) forgetEnded() {
	for i := 0; i < len(l.over); i++ { // Sending the batch may end more connections.
		c := l.conns.At(l.over[i])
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
	// In the states flushing and lingering, loop.finish has already logged the close.
	case c.state != flushing && c.state != lingering:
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

// forget removes c from the loop. Its socket must have been closed or handed over.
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
	l.conns.Free(index)
	l.load.Add(-1)
	l.tellLeft()
}

func (l *loop) debugClose(c *conn, why Reason) {
	if log := l.g.cfg.Log; log.Enabled(context.Background(), slog.LevelDebug) {
		log.Debug("connection closed", "reason", why.String(), "peer", l.peer(c), "key", l.keyOf(c))
	}
}

// keyOf returns the key of c's first subscription, or "" if there is none.
func (l *loop) keyOf(c *conn) string {
	if c.first.ref == 0 {
		return ""
	}
	return l.groups.At(c.first.ref).channel.Key()
}

// expired handles a connection that the timing wheel has taken out because a token check or its
// deadline is due. It then puts c back into the wheel.
func (l *loop) expired(c *conn) {
	if l.wheel.takeLook(c) {
		l.lookAtTokens(c)
	}
	if l.wheel.takeDeadline(c) {
		l.closeSilent(c)
	}
	l.wheel.place(&l.conns, c)
}

// tooLate returns the reason for closing c when it has sent nothing in time.
func (l *loop) tooLate(c *conn) Reason {
	if l.g.all()[c.from].speaks() == handshaking {
		return HandshakeFailed
	}
	return FirstPacketTimeout
}

// closeSilent handles the deadline of c. Depending on the state, it closes c, extends the deadline,
// or notifies the protocol.
func (l *loop) closeSilent(c *conn) {
	switch c.state {
	case handshaking:
		l.close(c, HandshakeFailed)
	case queued:
		// The client waits for admission, which is the node's fault, so extend the deadline.
		l.wheel.set(&l.conns, c, l.in(l.g.limits.Load().FirstPacketTimeout))
	case arriving:
		l.close(c, l.tooLate(c))
	case announced, sniffing, inHead:
		l.close(c, FirstPacketTimeout)
	case flushing, lingering:
		l.close(c, Lingered)
	case open:
		// The request has arrived and waits for a turn, so the client is not at fault.
		if p := c.inProgress(); p != nil && p.waits {
			l.wheel.set(&l.conns, c, l.in(tick))
			return
		}
		l.due(c)
	}
}
