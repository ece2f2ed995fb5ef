package gateway

import (
	"context"
	"strings"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// delayedGroups is a store whose reads of new messages are on their way for a while. It also serves
// batches, as a shared store does.
type delayedGroups struct {
	store.Groups
	command.Batches        // nil; only ReadGroupBatch is called
	meanwhile       func() // runs before each read reaches the store
	now             time.Time
}

func (g *delayedGroups) ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error) {
	g.meanwhile()
	return g.Groups.ReadGroup(ctx, r)
}

func (g *delayedGroups) ReadGroupBatch(ctx context.Context, reads []message.GroupRead) []message.GroupResult {
	results := make([]message.GroupResult, len(reads))
	for i, r := range reads {
		results[i].Messages, results[i].Err = g.ReadGroup(ctx, r)
	}
	return results
}

// overtakenRead is an XREADGROUP of the consumer "c" for a group that has one new message.
type overtakenRead struct {
	*redisLoop
	groups *delayedGroups
	client *conn
}

const (
	plainGroupRead    = "XREADGROUP GROUP g c STREAMS k >"
	blockingGroupRead = "XREADGROUP GROUP g c BLOCK 0 STREAMS k >"
)

// forEachGroupRead runs test with a store that serves batches, and with one that does not.
func forEachGroupRead(t *testing.T, test func(*testing.T, *overtakenRead)) {
	for name, isShared := range map[string]bool{"embedded store": false, "shared store": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			groups := &delayedGroups{meanwhile: func() {}, now: time.Now()}
			f := newRedisLoopWith(t, func(hub *channel.Config, cfg *command.Config) {
				now := func() time.Time { return groups.now }
				shared := memory.New(memory.Config{Now: now})
				hub.Store, groups.Groups, cfg.Groups, cfg.Now = shared, shared, groups, now
				if isShared {
					cfg.Batches = groups
				}
			})
			f.push("k", "hello")
			if err := groups.CreateGroup(t.Context(), "k", "g", 0, false); err != nil {
				t.Fatal(err)
			}
			test(t, &overtakenRead{f, groups, f.dial()})
		})
	}
}

// overtake reads the consumer's pending messages, as another connection would a second later.
func (r *overtakenRead) overtake() {
	r.groups.now = r.groups.now.Add(time.Second)
	if _, err := r.groups.ReadPending(r.t.Context(), "k", "g", "c", 0, 0, 0); err != nil {
		r.t.Error(err)
	}
}

func (r *overtakenRead) closeClientSide() {
	r.mu.Lock()
	r.requests.EndInput(r.loop, r.client)
	r.mu.Unlock()
	r.turn()
}

// run sends the command and returns the reply. It calls meanwhile with the number of the attempt,
// from 1, before each attempt reaches the store.
func (r *overtakenRead) run(command string, meanwhile func(attempt int)) string {
	attempt, output := 0, r.got[r.client.fd]
	r.groups.meanwhile = func() {
		attempt++
		if attempt > 10 {
			r.t.Fatal("the read is repeated without end")
		}
		meanwhile(attempt)
	}
	r.send(r.client, command)
	r.runJobs()
	return output.String()
}

// wantTakesNothing checks a blocking read that the function "end" ends during the given attempt.
func (r *overtakenRead) wantTakesNothing(endsAt int, end func()) {
	r.t.Helper()
	r.run(blockingGroupRead, func(attempt int) {
		if attempt == endsAt {
			end()
		}
		if attempt <= endsAt {
			r.overtake()
		}
	})
	if pending, err := r.groups.Pending(r.t.Context(), "k", "g"); pending.Count > 0 || err != nil {
		r.t.Errorf("Pending = %+v, %v, want no messages", pending, err)
	}
}

func TestOvertakenGroupReadTakesNothingAfterDisconnect(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(_ *testing.T, r *overtakenRead) { r.wantTakesNothing(1, r.closeClientSide) })
}

func TestRepeatedGroupReadTakesNothingAfterDisconnect(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(_ *testing.T, r *overtakenRead) { r.wantTakesNothing(2, r.closeClientSide) })
}

// A client may keep its old socket open after the node has told it to reconnect.
func TestOvertakenGroupReadTakesNothingAfterDisconnectNotice(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(_ *testing.T, r *overtakenRead) {
		r.wantTakesNothing(1, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.disconnect(r.client, Draining, time.Second)
		})
	})
}

// Only the first of a group's blocked reads queries the store. If that read loses its access and
// takes nothing, the next one must get the message.
func TestGroupReadThatLosesAccessWakesTheNextRead(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		r.run(plainGroupRead, func(int) {})
		r.run(blockingGroupRead, func(int) {})
		next := r.dial()
		r.send(next, "XREADGROUP GROUP g next BLOCK 0 STREAMS k >")
		r.runJobs()
		r.push("k", "second")
		r.turn() // The first read queues its query.

		r.mu.Lock()
		for s := range r.client.subscriptions() {
			r.subs.End(r.loop, r.client, s, TokenRefused)
			break
		}
		r.mu.Unlock()
		r.overtake()
		r.turn()
		r.runJobs()
		if reply := r.got[next.fd].String(); !strings.Contains(reply, "second") {
			t.Errorf("the next read got %q, want the message", reply)
		}
	})
}

// A worker could begin the query before the loop has closed the connection.
func TestBlockingGroupReadDoesNotStartAfterDisconnect(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		id := r.client.id
		r.send(r.client, "XACK k g 1-0", blockingGroupRead)
		r.closeClientSide()
		acknowledge := r.g.pool.jobs[0]
		r.g.pool.jobs = nil
		acknowledge()
		r.turn()
		if n := len(r.g.pool.jobs); n > 0 || r.find(id) != nil {
			t.Errorf("%d jobs are queued and the connection is open: %v, want neither", n, r.find(id) != nil)
		}
	})
}

func TestBusyConsumerDoesNotStarveItsOtherConnection(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		if reply := r.run(blockingGroupRead, func(int) { r.overtake() }); !strings.Contains(reply, "hello") {
			t.Errorf("the reply is %q, want the message", reply)
		}
	})
}

// Activity of the consumer while a read is blocked must not cost that read a round trip.
func TestBlockedGroupReadIsNotOvertakenByEarlierActivity(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		r.run(plainGroupRead, func(int) {})
		r.run(blockingGroupRead, func(int) {})
		r.overtake()
		attempts := 0
		r.groups.meanwhile = func() { attempts++ }
		r.push("k", "second")
		r.turn()
		r.runJobs()
		if reply := r.got[r.client.fd].String(); attempts != 1 || !strings.Contains(reply, "second") {
			t.Errorf("the replies after %d attempts are %q, want the second message after one", attempts, reply)
		}
	})
}

// A program such as nc closes its side after the last command, and still reads the replies.
func TestOvertakenGroupReadIsAnsweredAfterHalfClose(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		reply := r.run(plainGroupRead, func(attempt int) {
			if attempt == 1 {
				r.closeClientSide()
				r.overtake()
			}
		})
		if !strings.Contains(reply, "hello") {
			t.Errorf("the reply is %q, want the message", reply)
		}
	})
}
