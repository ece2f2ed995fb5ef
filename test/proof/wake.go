package proof

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

const (
	wakeAfter   = 2 * time.Second
	wakePushers = 2

	// Each conversation has these two users. The sleeper never acknowledges a message that has a
	// deadline.
	sleeper = "sleeper"
	reader  = "reader"
)

// A conversation is a key with two users, and a few messages with wake_after.
type conversation struct {
	key    string
	pushed []int64 // the IDs of the acknowledged pushes with wake_after
	// readInTime is the ID that the reader has acknowledged before any deadline can have passed. It
	// is 0 if the reader was not that fast.
	readInTime int64
	// wasClockSet means that a node had a wrong clock during the pushes. A later message may then
	// have the earlier deadline.
	wasClockSet bool
}

// wakeEvent is an event of the type message.unacknowledged.
type wakeEvent struct {
	id            string
	message, last int64
	users         []string
}

// wakeLoad holds the conversations of a run, and the events that were found for them.
type wakeLoad struct {
	mu            sync.Mutex
	conversations []*conversation

	events map[string][]wakeEvent // by key; set when the run settles
}

// runConversations holds one conversation after another, until ctx ends.
func (r *run) runConversations(ctx context.Context, number int) {
	rng := r.newRNG("conversations", number)
	for i := 0; ctx.Err() == nil; i++ {
		c := &conversation{key: fmt.Sprintf("wake %d.%d", number, i)}
		r.converse(ctx, c, rng)
		r.wake.mu.Lock()
		r.wake.conversations = append(r.wake.conversations, c)
		r.wake.mu.Unlock()
		sleep.For(ctx, randomDuration(rng, 100*time.Millisecond))
	}
}

// converse gives both users a position in the key, and then pushes messages with wake_after.
func (r *run) converse(ctx context.Context, c *conversation, rng *rand.Rand) {
	first := r.pushForWake(ctx, c.key, 0, 0, rng)
	if first == 0 || !r.acknowledge(ctx, c.key, sleeper, first, rng) || !r.acknowledge(ctx, c.key, reader, first, rng) {
		return
	}
	started := r.ledger.now()
	for i := range 1 + rng.IntN(3) {
		id := r.pushForWake(ctx, c.key, 1+i, wakeAfter, rng)
		c.wasClockSet = r.ledger.hadFaultSince(SetClock(0).Name, started)
		if id == 0 {
			return
		}
		c.pushed = append(c.pushed, id)
	}
	last := c.pushed[len(c.pushed)-1]
	if r.acknowledge(ctx, c.key, reader, last, rng) && r.ledger.now() < started+wakeAfter {
		c.readInTime = last
	}
}

// pushForWake pushes a message until it is acknowledged. It returns its ID, or 0 if ctx has ended.
func (r *run) pushForWake(ctx context.Context, key string, number int, delay time.Duration, rng *rand.Rand) int64 {
	var result struct{ ID string }
	r.postWithRetries(ctx, rng, &result, http.Header{"Idempotency-Key": {fmt.Sprint(number)}}, func(n *Node) string {
		return fmt.Sprintf("http://%s/v1/push/%s?expire=86400&wake_after=%d", n.Admin, url.PathEscape(key), delay/time.Second)
	})
	id, _ := message.ParseID(result.ID)
	return id
}

// acknowledge moves a user's position, and reports whether it did so before ctx ended.
func (r *run) acknowledge(ctx context.Context, key, user string, id int64, rng *rand.Rand) bool {
	token := signJWT(jwt.MapClaims{"sub": user, "channels": []string{key}})
	return r.postWithRetries(ctx, rng, nil, http.Header{"Authorization": {"Bearer " + token}}, func(n *Node) string {
		return fmt.Sprintf("http://%s/v1/ack/%s?device=phone&id=%d", n.Public, url.PathEscape(key), id)
	})
}

// postWithRetries sends a request to random nodes until it succeeds, and reports whether it did
// before ctx ended.
func (r *run) postWithRetries(ctx context.Context, rng *rand.Rand, out any, header http.Header, target func(*Node) string) bool {
	for nodes := r.cfg.Topology.Nodes; ctx.Err() == nil; sleep.For(ctx, randomDuration(rng, 300*time.Millisecond)) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		req, err := http.NewRequestWithContext(attempt, http.MethodPost, target(nodes[rng.IntN(len(nodes))]), nil)
		if err == nil {
			req.Header = header.Clone()
			err = r.callAdmin(req, out)
		}
		cancel()
		if err == nil {
			return true
		}
	}
	return false
}

// awaitWakeUps reads the events until every message has its wake-up, or SettleTimeout has passed.
func (r *run) awaitWakeUps(ctx context.Context) (err error) {
	isMissing := func(c *conversation) bool { return len(c.findUnwoken(r.wake.events[c.key])) > 0 }
	for deadline := r.ledger.now() + wakeAfter + r.cfg.SettleTimeout; ; sleep.For(ctx, 250*time.Millisecond) {
		r.wake.events, err = r.readWakeEvents(ctx)
		if err == nil && !slices.ContainsFunc(r.wake.conversations, isMissing) || r.ledger.now() > deadline || ctx.Err() != nil {
			return err
		}
	}
}

// readWakeEvents returns the stored events of the type message.unacknowledged, by key.
func (r *run) readWakeEvents(ctx context.Context) (map[string][]wakeEvent, error) {
	byKey := map[string][]wakeEvent{}
	return byKey, r.readMessages(ctx, r.http, "$gopush:events", func(_ int64, text string) error {
		var e struct {
			ID, Type, Key, Message, Last string
			Users                        []string
		}
		if err := json.Unmarshal([]byte(text), &e); err != nil || e.Type != "message.unacknowledged" {
			return err
		}
		first, _ := message.ParseID(e.Message) // A malformed ID covers no message.
		last, _ := message.ParseID(e.Last)
		byKey[e.Key] = append(byKey[e.Key], wakeEvent{e.ID, first, last, e.Users})
		return nil
	})
}
