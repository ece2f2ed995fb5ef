package legacyrpc_test

import (
	"bytes"
	"context"
	"fmt"
	"net/rpc"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/protocol/gopushcluster/legacyrpc"
)

func TestConcurrentCalls(t *testing.T) {
	t.Parallel()
	n := start(t, nil)
	var callers sync.WaitGroup
	for i := range 4 {
		c := n.dial(t)
		for j := range 25 {
			callers.Go(func() {
				key := fmt.Sprintf("k%d-%d", i, j)
				for k := range 20 {
					args := &CometPushPrivateArgs{Key: key, Msg: fmt.Appendf(nil, "%d", k), Expire: 60}
					if err := c.Call("CometRPC.PushPrivate", args, new(int)); err != nil {
						t.Errorf("push: %v", err)
						return
					}
				}
				reply := MessageGetResp{}
				if err := c.Call("MessageRPC.GetPrivate", &MessageGetPrivateArgs{Key: key}, &reply); err != nil || len(reply.Msgs) != 20 {
					t.Errorf("stored for %q: %d messages, %v, want 20", key, len(reply.Msgs), err)
					return
				}
				for k, m := range reply.Msgs {
					if string(m.Msg) != fmt.Sprint(k) {
						t.Errorf("message %d of %q is %s", k, key, m.Msg)
					}
				}
			})
		}
	}
	callers.Wait()
}

// countingKeys counts the pushes in progress. It blocks them until their number reaches limit, and
// records whether the limit is ever exceeded.
type countingKeys struct {
	legacyrpc.Keys
	limit      int64
	inProgress atomic.Int64
	exceeded   atomic.Bool
	full       chan struct{}
	fullOnce   sync.Once
}

func (c *countingKeys) Publish(ctx context.Context, pushes []message.Push) []message.Result {
	switch now := c.inProgress.Add(1); {
	case now > c.limit:
		c.exceeded.Store(true)
	case now == c.limit:
		c.fullOnce.Do(func() { close(c.full) })
	}
	defer c.inProgress.Add(-1)
	<-c.full
	return c.Keys.Publish(ctx, pushes)
}

func TestCallsInProgressAreLimited(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		payload int
		most    int64
	}{
		{"calls", 1, 256},
		{"bytes", maxMessageBytes, 64}, // 64 requests of 64 KiB reach the limit of 4 MiB
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			k := &countingKeys{limit: tt.most, full: make(chan struct{})}
			n := start(t, func(cfg *legacyrpc.Config, _ *node) { k.Keys, cfg.Keys = cfg.Keys, k })
			c := n.dial(t)
			done := make(chan *rpc.Call, 400)
			payload := bytes.Repeat([]byte("1"), tt.payload)
			go func() {
				for i := range cap(done) {
					c.Go("CometRPC.PushPrivate", &CometPushPrivateArgs{Key: fmt.Sprint(i), Msg: payload}, new(int), done)
				}
			}()
			for range cap(done) {
				if call := <-done; call.Error != nil {
					t.Fatal(call.Error)
				}
			}
			if k.exceeded.Load() {
				t.Errorf("more than %d calls were in progress", tt.most)
			}
		})
	}
}

func TestCloseAnswersCallsInProgress(t *testing.T) {
	t.Parallel()
	n := start(t, func(_ *legacyrpc.Config, n *node) { n.release = make(chan struct{}) })
	idle, c := n.dial(t), n.dial(t)
	call(t, idle, "CometRPC.Ping", 0, new(int), "")
	push := c.Go("CometRPC.PushPrivate", &CometPushPrivateArgs{Key: "k", Msg: []byte("1"), Expire: 60}, new(int), make(chan *rpc.Call, 1))
	n.waitPushed(t)
	closed := make(chan struct{})
	go func() { n.server.Close(); close(closed) }()
	// Pings fail once Close has begun, so repeat the ping until it fails.
	if err := idle.Call("CometRPC.Ping", 0, new(int)); err == nil {
		for idle.Call("CometRPC.Ping", 0, new(int)) == nil {
		}
	}
	select {
	case <-closed:
		t.Error("Close returned while a call was in progress")
	default:
	}
	close(n.release)
	<-push.Done
	if push.Error != nil {
		t.Errorf("a push that was in progress: %v, want an answer", push.Error)
	}
	<-closed
	if err := n.dial(t).Call("CometRPC.Ping", 0, new(int)); err == nil {
		t.Error("a call after Close was answered")
	}
	n.wantClosed(t, legacyrpc.Shutdown)
}

func (n *node) waitPushed(t *testing.T) {
	t.Helper()
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		n.mu.Lock()
		hasPushed := len(n.pushed) > 0
		n.mu.Unlock()
		if hasPushed {
			return
		}
	}
	t.Fatal("nothing was pushed")
}
