package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/store/memory"
)

// redisGateway is a gateway whose connections on addr speak Redis and are trusted.
type redisGateway struct {
	*server
	addr  string
	reads atomic.Int64 // number of ReadGroup calls
}

// countingGroups counts the calls of ReadGroup.
type countingGroups struct {
	command.Groups
	reads *atomic.Int64
}

func (c countingGroups) ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error) {
	c.reads.Add(1)
	return c.Groups.ReadGroup(ctx, r)
}

func startRedis(t *testing.T, engine gateway.Engine) *redisGateway {
	t.Helper()
	return startRedisWith(t, engine, func(*command.Config) {})
}

func startRedisWith(t *testing.T, engine gateway.Engine, set func(*command.Config)) *redisGateway {
	t.Helper()
	store := memory.New(memory.Config{})
	g := &redisGateway{server: startWithStore(t, engine, store, nil)}
	ln, addr := listenAs(t, g.Gateway, engine, gateway.Admin)
	cfg := command.Config{
		Keys: g.hub, Groups: countingGroups{store, &g.reads}, Now: time.Now,
		Limits: func() command.Limits {
			return command.Limits{MaxKeyBytes: 255, MaxMessageBytes: 1 << 20, MaxReplyBytes: [...]int{1 << 20, 1 << 20}}
		},
		NodeInfo: func() command.NodeInfo { return command.NodeInfo{} },
	}
	set(&cfg)
	ln.TrustLocal(new(trust.Rule))
	ln.ServeRedis(command.New(cfg))
	g.addr = addr
	return g
}

// redisClient sends commands and reads replies.
type redisClient struct {
	net.Conn
	r *bufio.Reader
	t *testing.T
}

func (g *redisGateway) dial(t *testing.T) *redisClient {
	t.Helper()
	nc, err := net.Dial("tcp", g.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(timeout))
	return &redisClient{nc, bufio.NewReader(nc), t}
}

// encodeCommand returns the bytes of a command.
func encodeCommand(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}

func (c *redisClient) send(words ...string) {
	c.t.Helper()
	if _, err := io.WriteString(c, encodeCommand(words...)); err != nil {
		c.t.Fatal(err)
	}
}

// reply reads one reply and returns it as text. The elements of an array are in brackets, and a
// null is "nil".
func (c *redisClient) reply() string {
	c.t.Helper()
	line, err := c.r.ReadString('\n')
	if err != nil {
		c.t.Fatalf("after %q: %v", line, err)
	}
	line = strings.TrimSuffix(line, "\r\n")
	n, _ := strconv.Atoi(line[1:])
	switch line[0] {
	case '+', '-', ':':
		return line[1:]
	case '$':
		return c.bulk(n)
	case '%', '|':
		n *= 2
	case '_':
		return "nil"
	}
	if n < 0 {
		return "nil"
	}
	parts := make([]string, n)
	for i := range parts {
		parts[i] = c.reply()
	}
	return "[" + strings.Join(parts, " ") + "]"
}

func (c *redisClient) bulk(n int) string {
	if n < 0 {
		return "nil"
	}
	b := make([]byte, n+2)
	if _, err := io.ReadFull(c.r, b); err != nil {
		c.t.Fatal(err)
	}
	return string(b[:n])
}

// want checks that the next replies equal the given ones.
func (c *redisClient) want(replies ...string) {
	c.t.Helper()
	for _, want := range replies {
		if got := c.reply(); got != want {
			c.t.Fatalf("reply %.200q, want %.200q", got, want)
		}
	}
}

// do sends a command and returns its reply.
func (c *redisClient) do(words ...string) string {
	c.t.Helper()
	c.send(words...)
	return c.reply()
}

// The commands of a pipeline are answered in order, however the bytes are split. That holds for a
// mix of commands that are answered at once, that push, that wait for the store, and that run in
// the pool.
func TestPipelineIsAnsweredInOrder(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		c := g.dial(t)
		var sent strings.Builder
		var want []string
		add := func(reply string, words ...string) {
			sent.WriteString(encodeCommand(words...))
			want = append(want, reply)
		}
		lengths := make(map[string]int)
		for i := range 2000 {
			key := fmt.Sprint("k", rand.IntN(5))
			switch rand.IntN(6) {
			case 0:
				add("PONG", "PING")
			case 1:
				add(fmt.Sprint(i), "ECHO", fmt.Sprint(i))
			case 2:
				add("0", "PUBLISH", key, "live")
			case 3:
				lengths[key]++
				add(fmt.Sprintf("%d-4", lengths[key]), "XADD", key, fmt.Sprintf("%d-4", lengths[key]), "msg", "stored")
			case 4:
				add(fmt.Sprint(lengths[key]), "XLEN", key)
			case 5:
				add("ERR unknown command 'no', with args beginning with: ", "no")
			}
		}
		go func() {
			for b := sent.String(); len(b) > 0; {
				n := min(len(b), 1+rand.IntN(3000))
				if _, err := io.WriteString(c, b[:n]); err != nil {
					return
				}
				b = b[n:]
			}
		}()
		c.want(want...)
	})
}

// One connection subscribes to many keys, and sees all that is pushed to each, in order.
func TestSubscribeToManyKeys(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const keys, each = 60, 5
		g := startRedis(t, engine)
		c := g.dial(t)
		for i := range keys {
			c.send("SUBSCRIBE", fmt.Sprint("k", i))
			c.want(fmt.Sprintf("[subscribe k%d %d]", i, i+1))
		}
		for n := range each {
			for i := range keys {
				g.push(t, fmt.Sprint("k", i), fmt.Sprint(n), time.Hour*time.Duration(n%2))
			}
		}
		next := make(map[string]int)
		for range keys * each {
			var key string
			var n int
			got := c.reply()
			if _, err := fmt.Sscanf(strings.Trim(got, "[]"), "message %s %d", &key, &n); err != nil || n != next[key] {
				t.Fatalf("got %q, want message %d of the key", got, next[key])
			}
			next[key]++
		}
		for i := range keys {
			c.wantReply(fmt.Sprintf("[unsubscribe k%d %d]", i, keys-i-1), "UNSUBSCRIBE", fmt.Sprint("k", i))
		}
		if got := g.dial(t).do("PUBLISH", "k7", "nobody"); got != "0" {
			t.Errorf("PUBLISH after all have unsubscribed: %q, want 0", got)
		}
		c.wantReply("PONG", "PING")
	})
}

// Every key and pattern counts towards max_subscriptions_per_connection, including the connection's
// first subscription. Repeating a subscription does not count.
func TestSubscriptionsOfAConnectionHaveALimit(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const refusal = "ERR max_subscriptions_per_connection reached: use another connection, or raise the setting"
		g := startRedis(t, engine)
		g.SetLimits(gateway.Limits{
			MaxSubscriptions: 2, MaxArguments: 10, MaxCommandBytes: [3]int{1 << 10, 1 << 10}, MaxPendingBytes: 1 << 20, MaxPendingMessages: 10,
			FirstPacketTimeout: time.Minute,
		})
		c := g.dial(t)
		c.wantReply("[subscribe a 1]", "SUBSCRIBE", "a")
		c.wantReply("[subscribe b 2]", "SUBSCRIBE", "b")
		c.wantReply("[subscribe b 2]", "SUBSCRIBE", "b")
		c.wantReply(refusal, "SUBSCRIBE", "c")
		c.wantReply(refusal, "PSUBSCRIBE", "*")
		c.wantReply("[unsubscribe a 1]", "UNSUBSCRIBE", "a")
		c.wantReply("[psubscribe * 2]", "PSUBSCRIBE", "*")
	})
}

// wantReply sends a command and checks that it gets the given reply.
func (c *redisClient) wantReply(reply string, words ...string) {
	c.t.Helper()
	if got := c.do(words...); got != reply {
		c.t.Fatalf("%q: %q, want %q", words, got, reply)
	}
}

// A RESP3 client can run other commands on a subscribed connection, including blocking reads of the
// keys that it subscribes to.
func TestSubscriptionKindsCombine(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		c, other := g.dial(t), g.dial(t)
		c.send("HELLO", "3")
		c.reply()
		c.wantReply("[subscribe k 1]", "SUBSCRIBE", "k")
		c.wantReply("[ssubscribe k 1]", "SSUBSCRIBE", "k")
		c.wantReply("[psubscribe k* 2]", "PSUBSCRIBE", "k*")
		c.send("XREAD", "BLOCK", "0", "STREAMS", "k", "0")
		id := other.do("XADD", "k", "*", "msg", "a")
		got := []string{c.reply(), c.reply(), c.reply()}
		slices.Sort(got)
		if want := []string{"[k [[" + id + " [msg a]]]]", "[message k a]", "[pmessage k* k a]"}; !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
		other.wantReply("2", "PUBLISH", "k", "b")
		c.want("[message k b]", "[pmessage k* k b]")
		c.wantReply("[unsubscribe k 1]", "UNSUBSCRIBE", "k")
		other.wantReply("2", "PUBLISH", "k", "c")
		c.want("[smessage k c]", "[pmessage k* k c]")
		c.wantReply("[sunsubscribe k 0]", "SUNSUBSCRIBE")
		c.wantReply("[punsubscribe k* 0]", "PUNSUBSCRIBE")
		other.wantReply("0", "PUBLISH", "k", "d")
		c.wantReply("RESET", "RESET")
	})
}

// A blocking read ends with a stored message, a timeout, or the end of its connection. Consecutive
// reads miss no message.
func TestBlockingReads(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		c, other := g.dial(t), g.dial(t)
		start := time.Now()
		c.wantReply("nil", "XREAD", "BLOCK", "30", "STREAMS", "a", "b", "$", "$")
		if elapsed := time.Since(start); elapsed < 30*time.Millisecond {
			t.Errorf("time was up after %v, want 30ms", elapsed)
		}
		go func() {
			for i := range 50 {
				g.push(t, []string{"a", "b"}[i%2], fmt.Sprint(i), time.Hour)
				g.push(t, "a", "live", 0)
			}
		}()
		last := map[string]string{"a": "0", "b": "0"}
		for seen := 0; seen < 50; {
			got := c.do("XREAD", "COUNT", "2", "BLOCK", "0", "STREAMS", "a", "b", last["a"], last["b"])
			for stream := range strings.SplitSeq(strings.Trim(got, "[]"), "]]] [") {
				key, entries, _ := strings.Cut(stream, " ")
				for entry := range strings.SplitSeq(strings.Trim(entries, "[]"), "]] [") {
					var n int
					var id string
					if _, err := fmt.Sscanf(entry, "%s [msg %d", &id, &n); err != nil {
						t.Fatalf("%q of %q: %v", entry, got, err)
					}
					if want := int(key[0] - 'a'); n%2 != want {
						t.Fatalf("message %d at %q", n, key)
					}
					last[key] = id
					seen++
				}
			}
		}
		c.send("XREAD", "BLOCK", "0", "STREAMS", "a", "$")
		c.Close()
		other.wantReply("0", "PUBLISH", "a", "x")
	})
}

// Each message goes to exactly one of the waiting consumers of a group.
func TestGroupConsumersShareMessages(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const consumers, messages = 5, 100
		g := startRedis(t, engine)
		g.dial(t).wantReply("OK", "XGROUP", "CREATE", "k", "g", "$", "MKSTREAM")
		got := make(chan string, messages)
		var all sync.WaitGroup
		for i := range consumers {
			c := g.dial(t)
			all.Go(func() {
				for {
					reply := c.do("XREADGROUP", "GROUP", "g", fmt.Sprint("c", i), "COUNT", "1", "BLOCK", "0", "STREAMS", "k", ">")
					got <- reply
					if strings.Contains(reply, "end") {
						return
					}
				}
			})
		}
		for i := range messages - consumers {
			g.push(t, "k", fmt.Sprint(i), time.Hour)
		}
		for range consumers {
			g.push(t, "k", "end", time.Hour)
		}
		seen := make(map[string]bool)
		for range messages {
			reply := <-got
			if seen[reply] {
				t.Errorf("%q arrived twice", reply)
			}
			seen[reply] = true
		}
		all.Wait()
	})
}

// CLIENT LIST and CLIENT KILL see other connections, and killing a connection ends its blocking
// read.
func TestClientListAndKill(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		c, other := g.dial(t), g.dial(t)
		// Use RESP3, to check that this client gets no WebSocket close frame when it is killed.
		c.do("HELLO", "3")
		id := c.do("CLIENT", "ID")
		c.wantReply("OK", "CLIENT", "SETNAME", "victim")
		c.send("XREAD", "BLOCK", "0", "STREAMS", "k", "$")
		list := ""
		for !strings.Contains(list, "flags=b") {
			list = other.do("CLIENT", "LIST")
		}
		if n := g.Stats.Blocked.Load(); n != 1 {
			t.Errorf("%d connections are blocked, want 1", n)
		}
		if !strings.Contains(list, "id="+id) || !strings.Contains(list, "name=victim") || strings.Count(list, "\n") != 2 {
			t.Errorf("CLIENT LIST shows %q, want two with the victim, %s", list, id)
		}
		other.wantReply("1", "CLIENT", "KILL", "ID", id)
		if _, err := c.r.ReadByte(); err != io.EOF {
			t.Errorf("read of one that was killed: %v, want EOF", err)
		}
		if n := g.Stats.Blocked.Load(); n != 0 {
			t.Errorf("%d connections are blocked after all were closed, want 0", n)
		}
		other.wantReply("0", "CLIENT", "KILL", "ID", id)
	})
}

// A message that is pushed between two XREAD commands is returned by the second command, even if
// the first command was answered from the store.
func TestReaderMissesNothingBetweenReads(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const messages = 300
		g := startRedis(t, engine)
		c := g.dial(t)
		ids := make(chan int64, messages)
		go func() {
			for i := range messages {
				ids <- g.push(t, "k", fmt.Sprint(i), time.Hour).ID
			}
		}()
		last := "0"
		for i := 0; i < messages; {
			got := c.do("XREAD", "BLOCK", "0", "STREAMS", "k", last)
			n := strings.Count(got, "[msg ")
			for range n {
				last = message.FormatID(<-ids)
				if want := fmt.Sprintf("[%s [msg %d]]", last, i); !strings.Contains(got, want) {
					t.Fatalf("%q does not have %q", got, want)
				}
				i++
			}
		}
	})
}

// If a client is tricked into sending an HTTP request to a Redis port, it is disconnected before
// the rest of the request can run as commands.
func TestHTTPRequestDoesNotRunAsCommands(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		for _, sent := range []string{"PING\r\nPOST / HTTP/1.1\r\nPUBLISH k v\r\n", "PING\r\nHost: example.com\r\nPUBLISH k v\r\n"} {
			c := g.dial(t)
			io.WriteString(c, sent)
			if got, err := io.ReadAll(c.r); string(got) != "+PONG\r\n" || err != nil {
				t.Errorf("%q: answered %q, %v, want PONG and the end", sent, got, err)
			}
		}
	})
}

// One message wakes only one of the waiting consumers of a group.
func TestMessageWakesOneGroupConsumer(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const consumers, messages = 40, 20
		g := startRedis(t, engine)
		g.dial(t).wantReply("OK", "XGROUP", "CREATE", "k", "g", "$", "MKSTREAM")
		got := make(chan string)
		for i := range consumers {
			c := g.dial(t)
			c.send("XREADGROUP", "GROUP", "g", fmt.Sprint("c", i), "COUNT", "1", "BLOCK", "0", "STREAMS", "k", ">")
			go func() {
				if line, err := c.r.ReadString('>'); err == nil {
					got <- line
				}
			}()
		}
		awaitCount(t, "blocked reads", consumers, g.Stats.Blocked.Load)
		awaitCount(t, "reads of the store", consumers, g.reads.Load)
		g.reads.Store(0)
		for i := range messages {
			g.push(t, "k", fmt.Sprint(i, ">"), time.Hour)
			<-got
		}
		if n := g.reads.Load(); n > 5*messages {
			t.Errorf("%d messages caused %d reads of the store, want about two per message and loop", messages, n)
		}
	})
}

// After CLIENT REPLY OFF, a client gets no replies, whether immediate or delayed, but still gets
// the messages of its subscriptions.
func TestReplyOffStillDeliversMessages(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		c := g.dial(t)
		c.send("HELLO", "3")
		c.reply()
		for _, words := range [][]string{
			{"CLIENT", "REPLY", "OFF"},
			{"PING"},
			{"SUBSCRIBE", "k"},
			{"PUBLISH", "k", "a"},
			{"XADD", "other", "*", "f", "v"},
			{"XLEN", "other"},
			{"XREAD", "BLOCK", "1", "STREAMS", "other", "$"},
			{"nothing"},
			{"CLIENT", "REPLY", "ON"},
			{"CLIENT", "REPLY", "SKIP"},
			{"XLEN", "other"},
			{"XLEN", "other"},
		} {
			c.send(words...)
		}
		c.want("[subscribe k 1]", "[message k a]", "OK", "1")
	})
}

// A stopping node disconnects blocked readers and subscribers without waiting for them.
func TestBlockingReadsDoNotDelayShutdown(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		var all []*redisClient
		for range 4 {
			reader, subscriber := g.dial(t), g.dial(t)
			reader.send("XREAD", "BLOCK", "0", "STREAMS", "k", "$")
			reader.send("XADD", "k", "*", "msg", "never")
			subscriber.wantReply("[subscribe k 1]", "SUBSCRIBE", "k")
			all = append(all, reader, subscriber)
		}
		awaitCount(t, "blocked reads", 4, g.Stats.Blocked.Load)
		var closed sync.WaitGroup
		for _, c := range all {
			closed.Go(func() {
				if b, err := io.ReadAll(c.r); err != nil || len(b) > 0 {
					t.Errorf("read %q, %v, want the end", b, err)
				}
				c.Close()
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		g.EndPushes(ctx)
		g.DisconnectAll(ctx)
		if ctx.Err() != nil {
			t.Error("the connections did not go")
		}
		closed.Wait()
	})
}
