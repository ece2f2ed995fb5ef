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
	groups  *delayedGroups
	client  *conn
	command string
}

// forEachGroupRead runs test for each way in which XREADGROUP reaches a store.
func forEachGroupRead(t *testing.T, test func(*testing.T, *overtakenRead)) {
	for _, way := range []struct {
		name, options string
		isShared      bool
	}{
		{"embedded store", "", false},
		{"embedded store, BLOCK", "BLOCK 0", false},
		{"shared store", "", true},
		{"shared store, BLOCK", "BLOCK 0", true},
	} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			groups := &delayedGroups{meanwhile: func() {}, now: time.Now()}
			f := newRedisLoopWith(t, func(hub *channel.Config, cfg *command.Config) {
				now := func() time.Time { return groups.now }
				shared := memory.New(memory.Config{Now: now})
				hub.Store, groups.Groups, cfg.Groups, cfg.Now = shared, shared, groups, now
				if way.isShared {
					cfg.Batches = groups
				}
			})
			f.push("k", "hello")
			if err := groups.CreateGroup(t.Context(), "k", "g", 0, false); err != nil {
				t.Fatal(err)
			}
			test(t, &overtakenRead{f, groups, f.dial(), "XREADGROUP GROUP g c " + way.options + " STREAMS k >"})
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
func (r *overtakenRead) run(meanwhile func(attempt int)) string {
	attempt, output := 0, r.got[r.client.fd]
	r.groups.meanwhile = func() {
		if attempt++; attempt > 10 {
			r.t.Fatal("the read is repeated without end")
		}
		meanwhile(attempt)
	}
	r.send(r.client, r.command)
	r.runJobs()
	return output.String()
}

// wantTakesNothing checks a read whose client leaves, and connects again, during the given attempt.
func (r *overtakenRead) wantTakesNothing(leavesAt int) {
	r.t.Helper()
	r.run(func(attempt int) {
		if attempt == leavesAt {
			r.closeClientSide()
		}
		if attempt <= leavesAt {
			r.overtake()
		}
	})
	if pending, err := r.groups.Pending(r.t.Context(), "k", "g"); pending.Count > 0 || err != nil {
		r.t.Errorf("Pending = %+v, %v, want no messages", pending, err)
	}
}

func TestOvertakenGroupReadTakesNothingAfterDisconnect(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(_ *testing.T, r *overtakenRead) { r.wantTakesNothing(1) })
}

func TestRepeatedGroupReadTakesNothingAfterDisconnect(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(_ *testing.T, r *overtakenRead) { r.wantTakesNothing(2) })
}

func TestBusyConsumerDoesNotStarveItsOtherConnection(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		if reply := r.run(func(int) { r.overtake() }); !strings.Contains(reply, "hello") {
			t.Errorf("the reply is %q, want the message", reply)
		}
	})
}

// A program such as nc closes its side after the last command, and still reads the replies.
func TestGroupReadIsAnsweredAfterHalfClose(t *testing.T) {
	t.Parallel()
	forEachGroupRead(t, func(t *testing.T, r *overtakenRead) {
		r.command = "XREADGROUP GROUP g c STREAMS k >"
		if reply := r.run(func(int) { r.closeClientSide() }); !strings.Contains(reply, "hello") {
			t.Errorf("the reply is %q, want the message", reply)
		}
	})
}
