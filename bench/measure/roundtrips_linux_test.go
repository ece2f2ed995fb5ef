package measure

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/rpc"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/protocol/gopushcluster/legacyrpc"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

const (
	roundTripKeys = 1024                   // each key has three messages, a consumer group and a token
	roundTripRun  = 100 * time.Millisecond // how long one iteration keeps starting requests
)

// A storePath is a kind of request that reaches the shared store. The request has placeholders: KEY
// stands for a key, KEYS for 20 keys, and ABSENT for 20 keys that do not exist. IDS repeats the
// word after it 20 times.
type storePath struct {
	name     string
	protocol string // redis, pipeline (Redis commands on one connection), http, public (HTTP) or rpc
	request  string
}

// storePaths are the requests of each setup. The writes change nothing, so that they can be
// repeated, but they take the same round trips as writes that do.
var storePaths = map[string][]storePath{
	"single": {
		{"token-refused", "public", "GET /1/msg/get?k=KEY&m=0&token=wrong"},
		{"token-issue", "http", `POST /v1/keys/KEY/tokens {"token":"t"}`},
		{"token-revoke", "http", `DELETE /v1/keys/KEY/tokens {"token":"other"}`},
		{"history", "http", "GET /v1/keys/KEY/messages"},
		{"history-compatible", "public", "GET /1/msg/get?k=KEY&m=0&token=t"},
		{"history-rpc", "rpc", "KEY"},
		{"delete-http", "http", "DELETE /v1/keys/KEY/messages?id=1-4"},
		{"list-keys", "http", "GET /v1/keys?limit=10"},
		{"xlen", "redis", "XLEN KEY"},
		{"xrange", "redis", "XRANGE KEY - +"},
		{"xread-20", "redis", "XREAD STREAMS KEYS IDS 0"},
		{"xreadgroup", "redis", "XREADGROUP GROUP g c STREAMS KEY >"},
		{"xreadgroup-20", "redis", "XREADGROUP GROUP g c COUNT 1 STREAMS KEYS IDS >"},
		{"xack", "redis", "XACK KEY g 1-4"},
		{"xclaim", "redis", "XCLAIM KEY g c 0 1-4"},
		{"xpending", "redis", "XPENDING KEY g - + 10"},
		{"xdel", "redis", "XDEL KEY 1-4"},
		{"xtrim", "redis", "XTRIM KEY MAXLEN 10"},
		{"del-20", "redis", "DEL ABSENT"},
		{"pipelined-xrange", "pipeline", "XRANGE KEY - +"},
		{"pipelined-xack", "pipeline", "XACK KEY g 1-4"},
	},
	"replica": { // with redis.wait_replicas = 1
		{"token-issue", "http", `POST /v1/keys/KEY/tokens {"token":"t"}`},
		{"xack", "redis", "XACK KEY g 1-4"},
	},
	"nodes": { // two nodes, of which the first gets all requests
		{"xlen", "redis", "XLEN KEY"},
		{"key-info", "http", "GET /v1/keys/KEY"},
		{"token-revoke", "http", `DELETE /v1/keys/KEY/tokens {"token":"other"}`},
	},
}

// BenchmarkRoundTrips measures the requests per second of each path to a Redis that is 1 or 5 ms
// away, with 1, 64 and 512 requests in flight. BENCH_BINARY names another binary to measure.
//
//	go test ./bench/measure -run '^$' -bench RoundTrips -benchtime 1x
func BenchmarkRoundTrips(b *testing.B) {
	binary := os.Getenv("BENCH_BINARY")
	if binary == "" {
		binary = server.Binary(b)
	}
	for _, setup := range []string{"single", "replica", "nodes"} {
		for _, delay := range []time.Duration{time.Millisecond, 5 * time.Millisecond} {
			b.Run(setup+"/"+delay.String(), func(b *testing.B) {
				node := startDistantNodes(b, binary, setup, delay)
				for _, path := range storePaths[setup] {
					for _, inFlight := range []int{1, 64, 512} {
						b.Run(fmt.Sprint(path.name, "/", inFlight), func(b *testing.B) { path.measure(b, node, inFlight) })
					}
				}
			})
		}
	}
}

// startDistantNodes starts the servers of a setup, fills the keys, and returns the first node.
func startDistantNodes(b *testing.B, binary, setup string, delay time.Duration) Target {
	master := server.StartRedis(b, "--rename-command", "CONFIG", "") // as in redisServer
	proxy, err := startDelayProxy(master.Addr, delay)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(proxy.stop)
	flags, admins := []string{"--auth", "token", "--legacy-rpc", "on", "--store-timeout", "20s"}, []string{testenv.FreeAddress(b)}
	switch setup {
	case "replica":
		server.StartRedisReplica(b, master)
		flags = append(flags, "--redis.wait-replicas", "1")
	case "nodes":
		admins = append(admins, testenv.FreeAddress(b))
	}
	nodes, errs := make([]*process, len(admins)), make([]error, len(admins))
	var starting sync.WaitGroup
	for i := range admins {
		args := new(cluster).args(i, admins, b.TempDir(), proxy.listener.Addr().String(), serverOptions{})
		if setup != "nodes" {
			args = args[:len(args)-4] // Remove the flags for the cluster's secret and registry.
		}
		starting.Go(func() {
			nodes[i], errs[i] = start(b.Context(), "ops", binary, append(args, flags...)...)
			if errs[i] == nil {
				b.Cleanup(nodes[i].stop)
			}
		})
	}
	starting.Wait()
	if err := cmp.Or(errs...); err != nil {
		b.Fatal(err)
	}
	add := storePath{protocol: "redis", request: "XADD KEY * msg " + strings.Repeat("m", 128)}
	for _, path := range []storePath{
		add, add, add,
		{protocol: "redis", request: "XGROUP CREATE KEY g $"},
		{protocol: "http", request: `POST /v1/keys/KEY/tokens {"token":"t"}`},
	} {
		var next atomic.Int64
		if _, failed := path.run(path.connect(b, nodes[0].Target, 64), func() (int, bool) {
			n := int(next.Add(1))
			return n, n <= roundTripKeys
		}); failed > 0 {
			b.Fatalf("%s failed %d times", path.request, failed)
		}
	}
	return nodes[0].Target
}

func (p storePath) measure(b *testing.B, node Target, inFlight int) {
	senders := p.connect(b, node, inFlight)
	var next atomic.Int64
	var succeeded, failed int
	for b.Loop() {
		until := time.Now().Add(roundTripRun)
		good, bad := p.run(senders, func() (int, bool) { return int(next.Add(1)), time.Now().Before(until) })
		succeeded, failed = succeeded+good, failed+bad
	}
	b.ReportMetric(float64(succeeded)/b.Elapsed().Seconds(), "req/s")
	b.ReportMetric(float64(failed), "failed")
	b.ReportMetric(0, "ns/op")
}

// A sender sends the nth request, or the nth pipeline of requests, and counts the answers.
type sender func(n int) (succeeded, failed int)

// run calls all senders concurrently for as long as next reports true.
func (storePath) run(senders []sender, next func() (int, bool)) (succeeded, failed int) {
	var good, bad atomic.Int64
	var running sync.WaitGroup
	for _, send := range senders {
		running.Go(func() {
			for n, more := next(); more; n, more = next() {
				succeeded, failed := send(n)
				good.Add(int64(succeeded))
				bad.Add(int64(failed))
			}
		})
	}
	running.Wait()
	return int(good.Load()), int(bad.Load())
}

// connect returns senders that keep inFlight requests in flight together.
func (p storePath) connect(b *testing.B, node Target, inFlight int) (senders []sender) {
	dial := func() net.Conn {
		addr := node.Admin
		if p.protocol == "public" {
			addr = node.Public
		}
		c, err := net.Dial("tcp", addr)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { c.Close() })
		return c
	}
	requests := make([]string, roundTripKeys)
	for n := range requests {
		requests[n] = p.encode(n)
	}
	switch p.protocol {
	case "pipeline":
		return []sender{streamSender(dial(), requests, inFlight, readRedisReply)}
	case "rpc":
		client := rpc.NewClient(dial())
		for range inFlight {
			senders = append(senders, func(n int) (int, int) {
				args := legacyrpc.MessageGetPrivateArgs{Key: requests[n%roundTripKeys]}
				if client.Call("MessageRPC.GetPrivate", &args, new(legacyrpc.MessageGetResp)) != nil {
					return 0, 1
				}
				return 1, 0
			})
		}
		return senders
	}
	read := readHTTPResponse
	if p.protocol == "redis" {
		read = readRedisReply
	}
	for range inFlight {
		senders = append(senders, streamSender(dial(), requests, 1, read))
	}
	return senders
}

// encode returns the bytes of the nth request.
func (p storePath) encode(n int) string {
	var keys, absent []string
	for i := range 20 {
		keys = append(keys, "k"+strconv.Itoa((20*n+i)%roundTripKeys))
		absent = append(absent, "absent-"+keys[i])
	}
	request := p.request
	if before, id, found := strings.Cut(request, " IDS"); found {
		request = before + strings.Repeat(id, len(keys))
	}
	request = strings.NewReplacer("KEYS", strings.Join(keys, " "), "ABSENT", strings.Join(absent, " "), "KEY", "k"+strconv.Itoa(n)).Replace(request)
	switch p.protocol {
	case "rpc":
		return request
	case "http", "public":
		words := append(strings.Fields(request), "")
		return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", words[0], words[1], len(words[2]), words[2])
	}
	return request + "\r\n"
}

// streamSender returns a sender that writes a pipeline of requests to c and reads the replies. The
// parameter "depth" is the number of requests per pipeline.
func streamSender(c net.Conn, requests []string, depth int, read func(*bufio.Reader) bool) sender {
	in, out := bufio.NewReader(c), []byte(nil)
	return func(n int) (succeeded, failed int) {
		out = out[:0]
		for i := range depth {
			out = append(out, requests[(n*depth+i)%len(requests)]...)
		}
		c.Write(out) // The error is ignored, because the reads below then fail too.
		for range depth {
			if read(in) {
				succeeded++
			}
		}
		return succeeded, depth - succeeded
	}
}

// readHTTPResponse discards a response, and reports whether its status is 200.
func readHTTPResponse(in *bufio.Reader) bool {
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK
}

// readRedisReply discards a RESP2 reply, and reports whether it is not an error.
func readRedisReply(in *bufio.Reader) bool {
	line, err := in.ReadString('\n')
	if err != nil {
		return false
	}
	n, _ := strconv.Atoi(strings.TrimSpace(line[1:]))
	switch {
	case line[0] == '$' && n >= 0:
		in.Discard(n + len("\r\n"))
	case line[0] == '*':
		for range n {
			readRedisReply(in)
		}
	}
	return line[0] != '-'
}
