package command_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/pebble"
)

// groupStore is a node's store, in memory or on disk.
type groupStore interface {
	store.Store
	store.Groups
}

// storeKeys adds Publish to a store. It stands in for a hub without subscribers.
type storeKeys struct {
	groupStore
	mu  sync.Mutex // serializes the pushes
	now func() time.Time
}

func (k *storeKeys) Publish(ctx context.Context, pushes []message.Push) []message.Result {
	k.mu.Lock()
	defer k.mu.Unlock()
	results := make([]message.Result, len(pushes))
	for i := range pushes {
		results[i] = k.push(ctx, &pushes[i])
	}
	return results
}

func (k *storeKeys) push(ctx context.Context, p *message.Push) message.Result {
	info, err := k.groupStore.Info(ctx, p.Key)
	if err != nil {
		return message.Result{Err: err}
	}
	msgID := message.NextID(k.now(), info.Last)
	if p.IDs != (message.IDRange{}) {
		msgID = p.IDs.First
		if msgID <= info.Last {
			msgID = message.NextID(time.Unix(0, 0), info.Last)
		}
		switch {
		case msgID > p.IDs.Last:
			return message.Result{Err: message.ErrIDTooLow}
		case message.IDTime(msgID).After(k.now().Add(time.Hour)):
			return message.Result{Err: message.ErrIDAhead}
		}
	}
	e := store.Entry{
		Key: p.Key, ID: msgID, Prev: info.Last, Expires: message.Never, Form: p.Form, Payload: p.Payload,
		Trim: p.Trim,
	}
	if p.Expire < 1<<62 {
		e.Expires = k.now().Add(p.Expire)
	}
	return message.Result{ID: msgID, Stored: true, Err: k.Append(ctx, []store.Entry{e})[0]}
}

func (k *storeKeys) Infos(ctx context.Context, keys []string) ([]message.KeyInfo, error) {
	infos := make([]message.KeyInfo, len(keys))
	for i, key := range keys {
		var err error
		if infos[i], err = k.Info(ctx, key); err != nil {
			return nil, err
		}
	}
	return infos, nil
}

func (k *storeKeys) CountStored(ctx context.Context, key string) (int, error) {
	info, err := k.UnexpiredInfo(ctx, key)
	return info.Length, err
}

func (k *storeKeys) Info(ctx context.Context, key string) (message.KeyInfo, error) {
	info, err := k.groupStore.Info(ctx, key)
	return message.KeyInfo{Last: info.Last, Stored: info.Length, First: info.First, Added: info.Added, Exists: info.Exists}, err
}

func (k *storeKeys) CountSubscribers(_ context.Context, keys []string) ([]int, error) {
	return make([]int, len(keys)), nil
}

func (k *storeKeys) FindSubscribed(context.Context, string, int) ([]string, error) { return nil, nil }
func (k *storeKeys) CountPatterns(context.Context) (int, error)                    { return 0, nil }

// client is a connection with its own server.
type client struct {
	t       *testing.T
	server  *command.Server
	session *command.Session
	keys    *storeKeys
	now     time.Time
	limits  command.Limits
	step    command.Step
}

// startTime is the fixed time at which tests start.
var startTime = time.UnixMilli(1_700_000_000_000)

// newClient returns an admin client.
func newClient(t *testing.T) *client {
	return newClientWithTrust(t, command.Trust{Admin: true, From: localCaller()})
}

func newClientWithTrust(t *testing.T, trust command.Trust) *client {
	t.Helper()
	c := &client{t: t, now: startTime, limits: command.Limits{MaxKeyBytes: 255, MaxMessageBytes: 1 << 20, MaxReplyBytes: [2]int{1 << 20, 64 << 20}}}
	now := func() time.Time { return c.now }
	c.keys = &storeKeys{groupStore: memory.New(memory.Config{MaxStoredPerKey: 1000, Now: now}), now: now}
	c.server = command.New(command.Config{
		Keys: c.keys, Groups: c.keys, Now: now,
		Limits:   func() command.Limits { return c.limits },
		NodeInfo: func() command.NodeInfo { return command.NodeInfo{} },
		APIKey:   func(_, _ string) bool { return false }, APIKeys: func() any { return 1 },
	})
	c.session = c.server.NewSession(1, trust)
	return c
}

// usePebble replaces the store of c with an empty Pebble store.
func (c *client) usePebble() {
	c.t.Helper()
	s, err := pebble.Open(pebble.Config{Dir: "data", FS: vfs.NewMem(), MaxStoredPerKey: 1000, Now: c.keys.now})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { s.Close() })
	c.keys.groupStore = s
}

// args splits line into words. The word "" stands for an empty argument.
func args(line string) [][]byte {
	var words [][]byte
	for start, i := 0, 0; i <= len(line); i++ {
		if i < len(line) && line[i] != ' ' {
			continue
		}
		word := line[start:i]
		if word == `""` {
			word = ""
		}
		words = append(words, []byte(word))
		start = i + 1
	}
	return words
}

// begin starts a command and returns its immediate reply. c.step holds the remaining work.
func (c *client) begin(words [][]byte) string {
	return string(c.server.Command(c.session, words, nil, &c.step))
}

// do runs a command to completion and returns its reply. A read that would block gets the timeout
// reply.
func (c *client) do(line string) string { return c.doWords(args(line)) }

func (c *client) doWords(words [][]byte) string {
	c.t.Helper()
	reply := c.begin(words)
	for _, word := range words {
		clear(word) // The server must not retain the arguments.
	}
	ctx := context.Background()
	switch c.step.Kind {
	case command.Done:
		return reply
	case command.Push:
		return reply + string(c.step.Answer(nil, c.keys.Publish(ctx, []message.Push{c.step.Push}), true))
	case command.Work:
		built, then := c.step.Work(ctx, []byte(reply))
		if then != nil {
			then(c.session)
		}
		return string(built)
	case command.Wait:
		w := c.step.Wait
		built, found := w.Try(ctx, []byte(reply), append([]int64(nil), w.After...))
		if !found {
			return reply + string(w.TimeoutReply)
		}
		return string(built)
	}
	c.t.Fatalf("%q: step %d, which is none of streams", words, c.step.Kind)
	return ""
}

// want runs a command and fails the test if it does not get the given reply.
func (c *client) want(line, reply string) {
	c.t.Helper()
	if got := c.do(line); got != reply {
		c.t.Errorf("%s\n got %q\nwant %q", line, got, reply)
	}
}

// switchToRESP3 switches c to RESP3.
func (c *client) switchToRESP3() {
	c.t.Helper()
	if got := c.do("HELLO 3"); len(got) == 0 || got[0] != '%' {
		c.t.Fatalf("HELLO 3 replied %q", got)
	}
}

// bulk encodes text as a bulk string.
func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }
