package redis

import (
	"fmt"
	"io"
	"net"
	"net/rpc"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/protocol/gopushcluster/legacyrpc"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// replyProxy is a proxy to Redis that records the requests and can hold back the replies.
type replyProxy struct {
	addr     string
	requests testkit.SyncBuffer
	hold     sync.RWMutex // locked while replies are held back
}

// startBehindReplyProxy starts a node that reaches its Redis through a replyProxy.
func startBehindReplyProxy(t *testing.T, flags ...string) (*testkit.Node, *replyProxy) {
	t.Helper()
	store := server.StartRedis(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	g := &replyProxy{addr: l.Addr().String()}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go g.forward(c, store.Addr)
		}
	}()
	return testkit.StartNode(t, append([]string{"--store", "redis", "--redis.address", g.addr}, flags...)...), g
}

func (g *replyProxy) forward(client net.Conn, addr string) {
	defer client.Close()
	upstream, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		io.Copy(upstream, io.TeeReader(client, &g.requests))
		upstream.Close()
	}()
	buf := make([]byte, 64<<10)
	for n, err := upstream.Read(buf); err == nil; n, err = upstream.Read(buf) {
		g.hold.RLock()
		client.Write(buf[:n])
		g.hold.RUnlock()
	}
}

// expectPipelined holds back all replies from Redis and calls the function "send". It then waits
// until the requests to Redis contain n different matches of pattern, which shows that the node
// sent them without waiting for replies.
func (g *replyProxy) expectPipelined(t *testing.T, n int, pattern string, send func()) {
	t.Helper()
	g.hold.Lock()
	defer g.hold.Unlock()
	from, re := len(g.requests.String()), regexp.MustCompile(pattern)
	send()
	var got []string
	if !testkit.Poll(func() bool {
		got = slices.Compact(slices.Sorted(slices.Values(re.FindAllString(g.requests.String()[from:], -1))))
		return len(got) >= n
	}) {
		t.Fatalf("%d requests reached Redis before its first reply, want %d: %.400q", len(got), n, g.requests.String()[from:])
	}
}

// repeatNumbered concatenates n copies of format. In each copy, # is replaced with the copy's
// number, from 1 to n.
func repeatNumbered(n int, format string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(format, "#", fmt.Sprint(i+1)))
	}
	return b.String()
}

func TestCommandsArePipelinedToSharedStore(t *testing.T) {
	t.Parallel()
	const n, keys = 100, `\{k\d+\}`
	node, gate := startBehindReplyProxy(t, "--max-memory-bytes", "256MiB")
	c := testkit.Dial(t, node.Admin[0])
	c.Send(repeatNumbered(n, "XGROUP CREATE k# g $ MKSTREAM\r\n"))
	c.Expect(repeatNumbered(n, "+OK\r\n"))
	for _, test := range []struct{ send, pattern, want string }{
		{repeatNumbered(n, "XLEN k#\r\n"), keys, repeatNumbered(n, ":0\r\n")},
		{repeatNumbered(n, "XRANGE k# - +\r\n"), keys, repeatNumbered(n, "*0\r\n")},
		{repeatNumbered(n, "XREADGROUP GROUP g c STREAMS k# >\r\n"), keys, repeatNumbered(n, "*-1\r\n")},
		{repeatNumbered(n, "XPENDING k# g - + 10\r\n"), keys, repeatNumbered(n, "*0\r\n")},
		{repeatNumbered(n, "XACK k1 g #-44\r\n"), `\d+-44\r`, repeatNumbered(n, ":0\r\n")},
		{repeatNumbered(n, "XDEL k1 #-44\r\n"), `0{8}\d+0044\r`, repeatNumbered(n, ":0\r\n")},
		{"XREAD STREAMS" + repeatNumbered(n, " k#") + repeatNumbered(n, " 0") + "\r\n", keys, "*-1\r\n"},
		{"XREADGROUP GROUP g c STREAMS" + repeatNumbered(n, " k#") + repeatNumbered(n, " >") + "\r\n", keys, "*-1\r\n"},
		{"DEL" + repeatNumbered(n, " k#") + "\r\n", keys, ":100\r\n"},
		{repeatNumbered(n, "XGROUP CREATE k# g $ MKSTREAM\r\n"), keys, repeatNumbered(n, "+OK\r\n")},
	} {
		gate.expectPipelined(t, n, test.pattern, func() { c.Send(test.send) })
		c.Expect(test.want)
	}

	// The node's memory budget has room for only two replies of the largest size. Even so, the node
	// must send the small reads of many connections to Redis without waiting for each reply.
	var readers []*testkit.RawConn
	for range n {
		readers = append(readers, testkit.Dial(t, node.Admin[0]))
	}
	for _, test := range []struct{ send, want string }{
		{"XRANGE k# - +\r\n", "*0\r\n"},
		{"XREADGROUP GROUP g c BLOCK 1 STREAMS k# >\r\n", "*-1\r\n"},
	} {
		gate.expectPipelined(t, n, keys, func() {
			for i, r := range readers {
				r.Send(strings.ReplaceAll(test.send, "#", fmt.Sprint(i+1)))
			}
		})
		for _, r := range readers {
			r.Expect(test.want)
		}
	}
}

func TestShortHistoryTakesOneStoreCall(t *testing.T) {
	t.Parallel()
	n, gate := startBehindReplyProxy(t, "--legacy-rpc", "on")
	for range 3 {
		n.Push("short", `"hello"`, "?expire=600")
	}
	caller := rpc.NewClient(testkit.Dial(t, n.Admin[0]).Conn)
	for name, read := range map[string]func() string{
		"list":       func() string { return testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/short/messages"), "").Body },
		"compatible": func() string { return testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?k=short&m=0"), "").Body },
		"net/rpc": func() (all string) {
			var reply legacyrpc.MessageGetResp
			if err := caller.Call("MessageRPC.GetPrivate", &legacyrpc.MessageGetPrivateArgs{Key: "short"}, &reply); err != nil {
				t.Fatal(err)
			}
			for _, m := range reply.Msgs {
				all += string(m.Msg)
			}
			return all
		},
	} {
		read() // Warm up, because the first use of a Lua script needs an extra call to load it.
		from := len(gate.requests.String())
		got := read()
		if calls := strings.Count(gate.requests.String()[from:], "s{short}"); calls != 1 || strings.Count(got, "hello") != 3 {
			t.Errorf("%s: got %q with %d calls of Redis, want three messages with one call", name, got, calls)
		}
	}
}

// With the Redis store, the node first tries each read with a small size limit. A reply that
// exceeds this limit must still be complete, and must keep its place among the replies of a
// pipeline.
func TestLargeRepliesKeepTheirPlaceInAPipeline(t *testing.T) {
	t.Parallel()
	n, _ := startBehindReplyProxy(t)
	counts := map[string]int{"small": 2, "large": 3, "long": 300, "tiny": 1}
	order := []string{"small", "large", "tiny", "long"}
	admin := redis.NewClient(&redis.Options{Addr: n.Admin[0], ReadTimeout: testkit.WaitTimeout})
	defer admin.Close()
	ctx := t.Context()
	fill := admin.Pipeline()
	for key, count := range counts {
		for range count {
			size := map[string]int{"large": 70 << 10}[key] + 1
			fill.XAdd(ctx, &redis.XAddArgs{Stream: key, Values: []string{"msg", strings.Repeat("m", size)}})
		}
	}
	if _, err := fill.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	for _, addr := range []string{n.Admin[0], n.Public[0]} {
		c := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: testkit.WaitTimeout})
		defer c.Close()
		pipe := c.Pipeline()
		ranges, deliveries := map[string]*redis.XMessageSliceCmd{}, map[string]*redis.XStreamSliceCmd{}
		for _, key := range order {
			pipe.XGroupCreate(ctx, key, "one"+addr, "0")
			pipe.XGroupCreate(ctx, key, "all"+addr, "0")
		}
		for _, key := range order {
			ranges[key] = pipe.XRange(ctx, key, "-", "+")
		}
		for _, key := range order {
			deliveries[key] = pipe.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "one" + addr, Consumer: "c", Streams: []string{key, ">"}, Block: -1})
		}
		together := []*redis.XStreamSliceCmd{
			pipe.XRead(ctx, &redis.XReadArgs{Streams: append(order[:4:4], "0", "0", "0", "0"), Block: -1}),
			pipe.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "all" + addr, Consumer: "c", Streams: append(order[:4:4], ">", ">", ">", ">"), Block: -1}),
		}
		if _, err := pipe.Exec(ctx); err != nil {
			t.Fatal(err)
		}
		for i, key := range order {
			got := []int{len(ranges[key].Val()), len(deliveries[key].Val()[0].Messages)}
			for _, cmd := range together {
				got = append(got, len(cmd.Val()[i].Messages))
			}
			if want := slices.Repeat([]int{counts[key]}, 4); !slices.Equal(got, want) {
				t.Errorf("%s: the reads of %q returned %v messages, want %v", addr, key, got, want)
			}
		}
	}
	for key, want := range counts {
		admin.XGroupCreate(ctx, key, "blocking", "0")
		for _, cmd := range []*redis.XStreamSliceCmd{
			admin.XRead(ctx, &redis.XReadArgs{Streams: []string{key, "0"}, Block: testkit.WaitTimeout}),
			admin.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "blocking", Consumer: "c", Streams: []string{key, ">"}, Block: testkit.WaitTimeout}),
		} {
			if got, err := cmd.Result(); err != nil || len(got[0].Messages) != want {
				t.Errorf("%v failed with %v, or did not return %d messages", cmd.Args(), err, want)
			}
		}
		body := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key+"/messages?limit=1000"), "").Body
		if got := strings.Count(body, `"id"`); got != want || strings.Contains(body, `"next"`) {
			t.Errorf("the list of %q has %d messages, want %d and no next page", key, got, want)
		}
		if got := strings.Count(testkit.DoHTTP(t, "GET", n.PublicURL("/1/msg/get?m=0&k="+key), "").Body, `"mid"`); got != want {
			t.Errorf("/1/msg/get of %q has %d messages, want %d", key, got, want)
		}
	}
}

func TestPipelinedCommandsOfOneKeyKeepTheirOrder(t *testing.T) {
	t.Parallel()
	n, _ := startBehindReplyProxy(t)
	c := testkit.Dial(t, n.Admin[0])
	c.Send(repeatNumbered(50, "XGROUP CREATE k# g $ MKSTREAM\r\nEXISTS k#\r\nXLEN\r\nDEL k# other\r\nEXISTS k#\r\n"))
	c.Expect(repeatNumbered(50, "+OK\r\n:1\r\n-ERR wrong number of arguments for 'xlen' command\r\n:1\r\n:0\r\n"))
}

// Each revocation asks the other nodes to close connections. A node must not refuse such a request
// just because it is answering many others.
func TestManyRevocationsAtOnceInACluster(t *testing.T) {
	t.Parallel()
	cfg := testkit.ClusterConfig{Nodes: 2, Flags: []string{"--auth", "token"}}
	m := testkit.NewCluster(t, cfg).Members[0]
	var callers []*testkit.RawConn
	for range 300 {
		callers = append(callers, testkit.Dial(t, m.Admin[0]))
	}
	for i, c := range callers {
		c.Send(fmt.Sprintf("DELETE /v1/keys/k%d/tokens HTTP/1.1\r\nHost: localhost\r\n\r\n", i))
	}
	for _, c := range callers {
		c.Expect("HTTP/1.1 200")
	}
}
