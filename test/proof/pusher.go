package proof

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"time"
)

// pusher pushes messages one at a time, and retries pushes that are not acknowledged.
type pusher struct {
	r      *run
	number int
	how    *way
	draw   *rand.Rand
	http   *http.Client
	lines  map[*Node]*line // open connections, for the Redis protocol
	known  []*push         // a sample of the acknowledged pushes that have an idempotency key

	nextKey  func() *keyLog // It chooses the key of the next push.
	maxKnown int            // It limits the length of known.
	pace     time.Duration  // It is the longest pause between two pushes.
}

// way is a protocol with which pushers push.
type way struct {
	name     string
	quoted   bool // the payload is a JSON string
	liveOnly bool // all messages are unstored
	idem     bool // the protocol supports idempotency keys
	// push makes one attempt and returns the message ID, or 0 if the protocol does not return it.
	// An errRefused means that nothing was stored. After other errors, the outcome is unknown.
	push func(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (mid int64, err error)
}

// errRefused is an error that guarantees that nothing was stored.
type errRefused struct{ why string }

func (e errRefused) Error() string { return e.why }

// errMistake is a refusal that no pusher of a run should get.
type errMistake struct{ why string }

func (e errMistake) Error() string { return e.why }

// attemptTime is how long a pusher waits for one answer.
const attemptTime = 5 * time.Second

func (r *run) newPusher(number int, how *way) *pusher {
	p := &pusher{
		r: r, number: number, how: how, draw: r.draw("pusher", number), lines: map[*Node]*line{},
		maxKnown: maxKnown, pace: r.cfg.Load.Pace,
		http: &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return r.cfg.Topology.dialSoon(ctx, addr) },
		}},
	}
	p.nextKey = func() *keyLog { return anyKey(r.loadKeys(), p.draw) }
	return p
}

func anyKey(keys []*keyLog, draw *rand.Rand) *keyLog { return keys[draw.IntN(len(keys))] }

// run pushes until ctx ends, and then abandons the push in progress.
func (p *pusher) run(ctx context.Context) {
	defer p.close()
	for ctx.Err() == nil {
		p.one(ctx)
		if p.draw.IntN(6) == 0 && len(p.known) > 0 {
			p.repeat(ctx, p.known[p.draw.IntN(len(p.known))])
		}
		pause(ctx, upTo(p.draw, p.pace))
	}
}

// maxKnown is the number of recent and older pushes that a pusher remembers for repeating.
const maxKnown = 100

// know remembers a push for repeating. If the list is full, it replaces a random entry.
func (p *pusher) know(m *push) {
	if len(p.known) < p.maxKnown {
		p.known = append(p.known, m)
		return
	}
	p.known[p.draw.IntN(p.maxKnown)] = m
}

// repeat sends an acknowledged push again, like a backend that has lost the acknowledgement. The
// node must return the original message ID and must not store the message again.
func (p *pusher) repeat(ctx context.Context, m *push) {
	m.attempts++
	mid, err := p.send(ctx, m)
	if err != nil {
		return
	}
	if m.repeats++; mid != m.mid {
		m.others = append(m.others, mid)
	}
}

func (p *pusher) close() {
	p.http.CloseIdleConnections()
	for _, c := range p.lines {
		c.Close()
	}
}

// one pushes one message until it is acknowledged, or given up.
func (p *pusher) one(ctx context.Context) {
	key := p.nextKey()
	m := p.new(key, p.expire(key))
	p.insist(ctx, m)
	if m.acked && m.idem != "" {
		p.know(m)
	}
}

// new returns a push with a lifetime of expire seconds. 0 means unstored.
func (p *pusher) new(key *keyLog, expire int) *push { return p.newPadded(key, expire, 0) }

// newPadded is like new, but it makes the payload longer by padding bytes.
func (p *pusher) newPadded(key *keyLog, expire, padding int) *push {
	m := key.add(p.r.cfg.Seed, padding)
	m.key, m.way, m.begun = key, p.how, p.r.ledger.now()
	m.expire, m.stored = expire, expire > 0
	if m.stored && p.how.idem {
		m.idem = fmt.Sprintf("%d-%d-%d", p.number, key.index, m.number)
	}
	return m
}

// insist retries a push until it is acknowledged or the pusher gives it up.
func (p *pusher) insist(ctx context.Context, m *push) {
	for ctx.Err() == nil {
		if p.attempt(ctx, m) || m.doubts > 0 && !p.again(m) {
			return
		}
		pause(ctx, upTo(p.draw, 300*time.Millisecond))
	}
}

// again reports whether to retry a push whose outcome is unknown.
func (p *pusher) again(m *push) bool {
	return m.idem != "" || m.stored && p.draw.IntN(2) == 0
}

// expire returns the lifetime of the next message in seconds, or 0 for an unstored message.
func (p *pusher) expire(key *keyLog) int {
	switch {
	case p.how.liveOnly, p.draw.IntN(5) == 0:
		return 0
	case key.fleeting && p.draw.IntN(2) == 0:
		return 1 + p.draw.IntN(2)
	}
	return 86400
}

// attempt pushes once, to any node, and reports whether it was acknowledged.
func (p *pusher) attempt(ctx context.Context, m *push) (acknowledged bool) {
	m.attempts++
	mid, err := p.send(ctx, m)
	var refused errRefused
	switch {
	case err == nil:
		m.mid, m.acked, m.done = mid, true, p.r.ledger.now()
	case !errors.As(err, &refused) && !errors.As(err, new(errMistake)):
		m.doubts++
	}
	return err == nil
}

// send sends m to a random node. It records a finding if the node returns an error that no pusher
// should get.
func (p *pusher) send(ctx context.Context, m *push) (mid int64, err error) {
	nodes := p.r.cfg.Topology.Nodes
	n := nodes[p.draw.IntN(len(nodes))]
	ctx, cancel := context.WithTimeout(ctx, attemptTime)
	defer cancel()
	mid, err = p.how.push(ctx, p, n, m.key, m)
	if errors.As(err, new(errMistake)) {
		p.r.ledger.find(Refused, "push %d to %q by %s at %s: %v", m.number, m.key.name, p.how.name, n.Name, err)
	}
	return mid, err
}
