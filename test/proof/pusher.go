package proof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/client"
	"gopush/internal/base/sleep"
)

// pusher pushes messages one at a time, and retries pushes that are not acknowledged.
type pusher struct {
	r        *run
	number   int
	protocol *pushProtocol
	rng      *rand.Rand
	http     *http.Client
	conns    map[*Node]*clientConn // open connections, for the Redis protocol
	database *pgx.Conn             // the connection for the outbox, or nil
	// publisher is nil unless the pusher uses the Go SDK, which chooses the nodes itself.
	publisher *client.Publisher
	// a sample of the acknowledged pushes that have an idempotency key
	repeatable []*push

	node          *Node          // gets all pushes; nil means a random node for each attempt
	nextKey       func() *keyLog // chooses the key of the next push.
	maxRepeatable int            // maximum length of the field repeatable
	maxInterval   time.Duration  // the longest pause between two pushes.
	// nextPause chooses the pause after a push. By default, it is a random time up to maxInterval.
	nextPause func() time.Duration
}

// pushProtocol is a protocol with which pushers push.
type pushProtocol struct {
	name         string
	quoted       bool // the payload is a JSON string
	unstoredOnly bool // all messages are unstored
	storedOnly   bool // all messages are stored
	idempotent   bool // the protocol supports idempotency keys
	// hasFixedLifetime means that the pusher cannot choose the lifetime of a message.
	hasFixedLifetime bool
	// sendsOnce means that a push is not repeated after an unknown outcome, so that a payload
	// identifies one message.
	sendsOnce bool
	// hidesRetries means that an attempt may consist of several, whose outcomes are not recorded.
	hidesRetries bool
	// push makes one attempt and returns the message ID, or 0 if the protocol does not return IDs.
	// A refusedError, unsentError or unexpectedError means that nothing was stored. After other
	// errors, the outcome is unknown.
	push func(ctx context.Context, p *pusher, n *Node, key *keyLog, m *push) (id int64, err error)
}

// refusedError is an answer of a node that guarantees that nothing was stored.
type refusedError struct{ reason string }

func (e refusedError) Error() string { return e.reason }

// unsentError means that a push did not reach a node, for example because the node is not running.
// Nothing was stored.
type unsentError struct{ reason string }

func (e unsentError) Error() string { return e.reason }

// unexpectedError is a refusal that no pusher of a run should get.
type unexpectedError struct{ reason string }

func (e unexpectedError) Error() string { return e.reason }

// attemptTimeout is how long a pusher waits for one answer.
const attemptTimeout = 5 * time.Second

func (r *run) newPusher(number int, protocol *pushProtocol) *pusher {
	p := &pusher{
		r: r, number: number, protocol: protocol, rng: r.newRNG("pusher", number), conns: map[*Node]*clientConn{},
		maxRepeatable: maxRepeatable, maxInterval: r.cfg.Load.MaxPushInterval,
		http: &http.Client{Transport: &http.Transport{
			DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
				return r.cfg.Topology.dialWithTimeout(ctx, addr)
			},
		}},
	}
	p.nextKey = func() *keyLog { return randomKey(r.loadKeys(), p.rng) }
	p.nextPause = func() time.Duration { return randomDuration(p.rng, p.maxInterval) }
	return p
}

func randomKey(keys []*keyLog, rng *rand.Rand) *keyLog { return keys[rng.IntN(len(keys))] }

// run pushes until ctx ends, and then abandons the push in progress.
func (p *pusher) run(ctx context.Context) {
	defer p.close()
	for ctx.Err() == nil {
		p.pushNext(ctx)
		if p.rng.IntN(6) == 0 && len(p.repeatable) > 0 {
			p.repeat(ctx, p.repeatable[p.rng.IntN(len(p.repeatable))])
		}
		sleep.For(ctx, p.nextPause())
	}
}

// maxRepeatable is the default number of acknowledged pushes that a pusher remembers, in order to
// send them again.
const maxRepeatable = 100

// remember adds a push to p.repeatable, so that it can be sent again later. If the list is full,
// the push replaces a random entry.
func (p *pusher) remember(m *push) {
	if len(p.repeatable) < p.maxRepeatable {
		p.repeatable = append(p.repeatable, m)
		return
	}
	p.repeatable[p.rng.IntN(p.maxRepeatable)] = m
}

// repeat sends an acknowledged push again, like a backend that has lost the acknowledgement. The
// node must return the original message ID and must not store the message again.
func (p *pusher) repeat(ctx context.Context, m *push) {
	m.attempts++
	id, err := p.send(ctx, m)
	if err != nil {
		return
	}
	m.repeats++
	if id != m.id {
		m.otherIDs = append(m.otherIDs, id)
	}
}

func (p *pusher) close() {
	p.http.CloseIdleConnections()
	for _, c := range p.conns {
		c.Close()
	}
	if p.database != nil {
		p.database.Close(context.Background())
	}
}

// pushNext pushes one message until it is acknowledged, or given up.
func (p *pusher) pushNext(ctx context.Context) {
	key := p.nextKey()
	m := p.newPush(key, p.chooseLifetime(key))
	p.pushWithRetries(ctx, m)
	if m.acked && m.idempotencyKey != "" {
		p.remember(m)
	}
}

// newPush returns a new push to key. The parameter "expire" is its lifetime in seconds; 0 means
// unstored.
func (p *pusher) newPush(key *keyLog, expire int) *push { return p.newPaddedPush(key, expire, 0) }

// newPaddedPush is like newPush, but adds the given number of padding bytes to the payload.
func (p *pusher) newPaddedPush(key *keyLog, expire, padding int) *push {
	m := key.addPush(p.r.cfg.Seed, padding)
	m.key, m.protocol, m.startedAt = key, p.protocol, p.r.ledger.now()
	m.expire, m.stored = expire, expire > 0
	if m.stored && p.protocol.idempotent {
		m.idempotencyKey = fmt.Sprintf("%d-%d-%d", p.number, key.index, m.number)
	}
	return m
}

// pushWithRetries retries a push until it is acknowledged or the pusher gives it up.
func (p *pusher) pushWithRetries(ctx context.Context, m *push) {
	for ctx.Err() == nil {
		if p.attempt(ctx, m) || m.unknownOutcomes > 0 && !p.shouldRetry(m) {
			return
		}
		sleep.For(ctx, randomDuration(p.rng, 300*time.Millisecond))
	}
}

// shouldRetry reports whether to retry a push whose outcome is unknown.
func (p *pusher) shouldRetry(m *push) bool {
	return m.idempotencyKey != "" || m.stored && !p.protocol.sendsOnce && p.rng.IntN(2) == 0
}

// chooseLifetime returns the lifetime of the next message in seconds, or 0 for an unstored message.
func (p *pusher) chooseLifetime(key *keyLog) int {
	switch {
	case p.protocol.unstoredOnly, !p.protocol.storedOnly && p.rng.IntN(5) == 0:
		return 0
	case key.removesMessages && !p.protocol.hasFixedLifetime && p.rng.IntN(2) == 0:
		return 1 + p.rng.IntN(2)
	}
	return 86400
}

// attempt pushes once, to any node, and reports whether it was acknowledged.
func (p *pusher) attempt(ctx context.Context, m *push) (acknowledged bool) {
	m.attempts++
	began := p.r.ledger.now()
	id, err := p.send(ctx, m)
	switch {
	case err == nil:
		m.id, m.acked, m.ackedAt = id, true, p.r.ledger.now()
	case errors.As(err, new(refusedError)), errors.As(err, new(unexpectedError)):
		m.refusals++
		if m.refusals == 1 {
			p.r.ledger.recordRefusal(began, err)
		}
	case !errors.As(err, new(unsentError)):
		m.unknownOutcomes++
	}
	return err == nil
}

// send sends m to a node. It records a finding if the node returns an error that no pusher
// should get.
func (p *pusher) send(ctx context.Context, m *push) (id int64, err error) {
	nodes := p.r.cfg.Topology.Nodes
	n := cmp.Or(p.node, nodes[p.rng.IntN(len(nodes))])
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	id, err = p.protocol.push(ctx, p, n, m.key, m)
	if errors.As(err, new(unexpectedError)) {
		sender := p.protocol.name
		if p.publisher == nil {
			sender += " at " + n.Name
		}
		p.r.ledger.addFinding(Refused, "push %d to %q by %s: %v", m.number, m.key.name, sender, err)
	}
	return id, err
}
