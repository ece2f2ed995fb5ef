package gateway

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway/poll"
)

// Gateway owns the event loops and the parts that they share.
type Gateway struct {
	Stats Stats

	cfg    Config // set by New and never changed; the current limits are in the next field
	limits atomic.Pointer[Limits]

	protocols       registry[Protocol]
	encodings       registry[Encoding]
	connsByProtocol [256]atomic.Int64                       // connections, by the number of their protocol
	protocolName    func(p Protocol, webSocket bool) string // see NameProtocols; set before Run

	endsKeepAlive atomic.Bool // see SetKeepAlive

	spare poll.SpareDescriptor
	// wg counts the goroutines and connections of the net.Conn engine, and the connections that are
	// on their way to a loop.
	wg sync.WaitGroup

	sharedParts
}

// sharedParts holds the parts that all loops share. Each is safe for concurrent use, and gets what
// it needs from newGateway. The package comment lists the files of each part. Other files use only
// the capitalized methods and fields of the part.
type sharedParts struct {
	loops     loopSet
	listeners listenerSet
	limiter   limiter
	admission admission
	refusals  refusalLog
	tls       handshakes
	checker   checker
	pages     pageReader
	keyQueues keyQueues
	replies   replyBudget
	work      replyBudget // see ReserveWork
	memory    memoryBudget
	sockets   socketBudget
	pool      *pool
	askers    askers
	users     userIndex
	members   userIndex // see rosters.indexMember
	rosters   Rosters
	inspector scans
}

// New returns a gateway whose loops are attached to cfg.Keys. It serves nothing until Run is
// called.
func New(cfg Config) (*Gateway, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.ReadTimeout = cmp.Or(cfg.ReadTimeout, time.Minute)
	cfg.MaxHandshakes = cmp.Or(cfg.MaxHandshakes, maxHandshakes)
	cfg.HandshakeTimeout = cmp.Or(cfg.HandshakeTimeout, maxHandshakeGrace)
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, 2*time.Minute)
	g := newGateway(cfg)
	g.spare.Reserve()
	for range LoopCount(cfg.Loops) {
		l, err := newLoop(g)
		if err != nil {
			g.closeLoops()
			return nil, err
		}
		l.id = cfg.Keys.Attach(l)
		g.loops = append(g.loops, l)
	}
	return g, nil
}

// newGateway returns a gateway that has its shared parts, but no loops yet.
func newGateway(cfg Config) *Gateway {
	g := &Gateway{cfg: cfg}
	g.pool = newPool(poolWorkers)
	if cfg.Backlogs != nil {
		g.pool = newPool(networkWorkers)
	}
	g.limiter = limiter{limits: &g.limits, stats: &g.Stats, log: cfg.Log, refusals: &g.refusals, loops: &g.loops}
	g.admission = admission{mayServe: cfg.MayServe}
	g.refusals = refusalLog{log: cfg.Log}
	g.checker = checker{cfg: &g.cfg, slots: make(chan struct{}, g.pool.MaxWorkers)}
	g.pages = pageReader{cfg: &g.cfg, limits: &g.limits, replies: &g.replies, checker: &g.checker}
	g.keyQueues = keyQueues{limit: g.memory.ReplyLimit}
	g.work = replyBudget{limit: g.memory.ReplyLimit}
	g.replies = replyBudget{maxReaders: cfg.Readers, limit: g.memory.ReplyLimit}
	g.memory = memoryBudget{limits: &g.limits, loops: &g.loops}
	g.sockets.Init(g)
	g.inspector = scans{running: make(chan struct{}, 1)}
	g.tls.Init(cfg.MaxHandshakes, &g.memory, &g.limiter)
	g.users.Init(cfg.Users)
	g.SetLimits(cfg.Limits)
	return g
}

// SetLimits replaces the limits. The memory limit is enforced immediately, and the others apply to
// future operations.
func (g *Gateway) SetLimits(limits Limits) {
	before := g.limits.Swap(&limits)
	g.sockets.SetLimit(limits.MaxSocketMemory)
	g.admission.SetLimits(limits.MaxJoining, limits.JoiningWait)
	if before == nil || before.MaxMemory == limits.MaxMemory {
		return
	}
	for _, l := range g.loops {
		l.post(func(l *loop) { l.memory.RequestCheck() })
	}
}

// Run serves connections until ctx ends, and returns when all goroutines that it started have
// finished. By then all connections are closed, except those that net/http serves.
func (g *Gateway) Run(ctx context.Context) {
	var wg sync.WaitGroup
	loopCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	for _, l := range g.loops {
		wg.Go(func() { l.run(loopCtx) })
	}
	g.sockets.Run(ctx)
	g.StopAccepting()
	for _, l := range g.loops {
		l.do((*loop).closeAll)
	}
	// The loops stop last, because all other goroutines report their results to them.
	g.wg.Wait()
	g.tls.Pool.Stop()
	g.pool.Stop()
	g.askers.Stop()
	stop()
	wg.Wait()
	for _, ln := range g.listeners.All() {
		ln.Close()
	}
	g.closeLoops()
}

// StopAccepting closes all listening sockets. Existing connections stay open.
func (g *Gateway) StopAccepting() {
	for _, ln := range g.listeners.All() {
		ln.stopOnce.Do(ln.stop)
	}
}

// EndPushes stops the event loops from starting new pushes. It returns when the pushes in progress
// have been answered and their messages posted, or when ctx ends.
func (g *Gateway) EndPushes(ctx context.Context) {
	g.loops.RunOnAll(ctx, func(l *loop, idle chan<- struct{}) { l.requests.EndPushes(idle) })
}

// DisconnectAll sends every connection its pending output and then a disconnect notice in its
// protocol. No new messages are delivered. It returns when all connections are closed or ctx ends.
func (g *Gateway) DisconnectAll(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	wg.Go(func() {
		for sleep.For(ctx, quietLinger) == nil {
			g.loops.RunOnAll(ctx, func(l *loop, done chan<- struct{}) { l.drain.CloseQuiet(l, done) })
		}
	})
	g.loops.RunOnAll(ctx, func(l *loop, left chan<- struct{}) { l.drain.DisconnectAll(l, left) })
}

// Connections returns the number of open connections, including those that net/http serves.
func (g *Gateway) Connections() int { return int(g.limiter.Open.Load()) }

func (g *Gateway) closeLoops() {
	for _, l := range g.loops {
		l.poll.end()
	}
	g.spare.Close()
}
