package limits

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// smugglingStreams is the number of connections with ambiguous HTTP that TestNoSmuggling makes.
var smugglingStreams = flag.Int("streams", 300, "connections that TestNoSmuggling compares")

// requestGenerator generates streams of requests, most of which different HTTP parsers could read
// differently.
type requestGenerator struct{ *rand.Rand }

func (s requestGenerator) pick(list ...string) string { return list[s.IntN(len(list))] }

// stream returns several concatenated requests. The first is a plain push, which an event loop
// serves.
func (s requestGenerator) stream(targets []string) string {
	all := plainPush
	for range 1 + s.IntN(4) {
		if s.IntN(3) == 0 {
			all += plainPush + s.pick("", "", "", "\r\n", "\n", "\r\n\r\n")
		} else {
			all += s.request(targets)
		}
	}
	return all
}

const plainPush = "POST /v1/push/a?expire=0 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 5\r\n\r\nplain"

// hiddenRequest is a request that is placed in the body of another. It is executed only if a parser
// mistakes that body for a request.
const hiddenRequest = "POST /v1/push/smuggled?expire=0 HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nx"

func (s requestGenerator) request(targets []string) string {
	body := s.pick("", "hello", hiddenRequest, "0\r\n\r\n"+hiddenRequest, fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(hiddenRequest), hiddenRequest), "5\r\nhello\r\n0\r\n\r\n",
		"5;a=\r\n\"\r\nhello\r\n0\r\n\r\n", "0x5\r\nhello\r\n0\r\n\r\n", "5\nhello\n0\n\n", "5 \r\nhello\r\n0\r\nTrailer: x\r\n\r\n", "+5\r\nhello\r\n0\r\n\r\n", "ffffffffffffffff\r\n")
	end := s.pick("\r\n", "\r\n", "\r\n", "\r\n", "\n", "\r\r\n", "\r")
	line := s.pick("POST", "POST", "POST", "GET", "HEAD", "PUT", "DELETE", "OPTIONS", "post", "P\x00ST", "CONNECT", " POST") + s.pick(" ", " ", " ", "  ", "\t") +
		targets[s.IntN(len(targets))] + s.pick(" HTTP/1.1", " HTTP/1.1", " HTTP/1.1", " HTTP/1.0", " HTTP/1.2", " HTTP/2.0", " HTTP/0.9", "", " HTTP/1.1 ", " http/1.1", " HTTP/1.1\x00")
	lines := []string{line}
	for range 1 + s.IntN(3) {
		lines = append(lines, s.pick("Host: localhost", "Host: localhost", "Host: localhost", "Host: evil.example", "Host : localhost", "Host:", "Host: localhost, evil",
			"host: LOCALHOST:80", "Host: localhost\x00", "\tHost: localhost", "X-Host: a", "Host: localhost/admin", "Host: http://localhost/"))
	}
	for range s.IntN(3) {
		n := len(body)
		length := s.pick(fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(n), fmt.Sprint(max(0, n-3)), fmt.Sprintf("+%d", n), fmt.Sprintf("0%d", n), fmt.Sprintf("%d, %d", n, n),
			fmt.Sprintf("%d ", n), "-1", "18446744073709551616", fmt.Sprintf("0x%x", n), "", "5\x00", "0")
		lines = append(lines, s.pick("Content-Length: ", "Content-Length: ", "content-length:", "Content-Length : ", "Content_Length: ", "Content-Length:\t")+length)
	}
	for range s.IntN(2) {
		lines = append(lines, s.pick("Transfer-Encoding: ", "Transfer-Encoding:", "transfer-encoding : ", "Transfer-Encoding:\v", "Transfer-Encoding\x00: ")+
			s.pick("chunked", "Chunked", "chunked, chunked", "identity", "xchunked", "gzip, chunked", "chunked\x00", " chunked", "\"chunked\"", "chunked;a=b", ""))
	}
	for range s.IntN(2) {
		lines = append(lines, s.pick(" folded: x", "\tfolded", "Connection: close", "Connection: keep-alive", "Connection: Content-Length", "Expect: 100-continue", "Expect: x", "Upgrade: websocket",
			"Upgrade: h2c", "X-HTTP-Method-Override: DELETE", "X: "+strings.Repeat("y", 70_000), "\x00: x", ": x", "no colon", "Content-Encoding: gzip", "X-Original-URL: /v1/keys/a", "Trailer: Content-Length", "X-Forwarded-For: 192.0.2.1", "Forwarded: for=192.0.2.1", "X-Real-IP: 192.0.2.1", "Idempotency-Key: a", "Idempotency-Key:", "Idempotency-Key: a\x00b"))
	}
	s.Shuffle(len(lines)-1, func(i, j int) { lines[1+i], lines[1+j] = lines[1+j], lines[1+i] })
	return strings.Join(lines, end) + end + s.pick(end, end, end, "\r\n", "\n") + body + s.pick("", "", "", "", "\r\n", "\n")
}

var idPattern = regexp.MustCompile(`"id":"[^"]*"`)

// summarizeResponses sends a stream and returns a one-line summary of each response.
func summarizeResponses(t *testing.T, addr, stream string) (all []string) {
	t.Helper()
	p := testkit.Dial(t, addr)
	defer p.Close()
	p.TrySend(stream)
	// The node may have closed the connection already.
	p.Conn.(interface{ CloseWrite() error }).CloseWrite()
	p.SetReadDeadline(time.Now().Add(testkit.WaitTimeout))
	r := bufio.NewReader(p)
	for {
		resp, err := http.ReadResponse(r, &http.Request{Method: "POST"})
		if err != nil {
			return all
		}
		if resp.StatusCode == http.StatusContinue {
			continue
		}
		// The response to a HEAD request announces a body but has none. Reading it would consume a
		// part of the next response.
		var body []byte
		if next, _ := r.Peek(len("HTTP/1.")); string(next) != "HTTP/1." {
			body, _ = io.ReadAll(resp.Body)
		}
		if resp.StatusCode == http.StatusRequestHeaderFieldsTooLarge {
			// Headers that are both malformed and too long may get either status.
			resp.StatusCode, body = http.StatusBadRequest, []byte("400 Bad Request")
		}
		all = append(all, fmt.Sprintf("%d %s %v %s", resp.StatusCode, resp.Header.Get("Content-Type"), resp.Close, idPattern.ReplaceAll(body, []byte("ID"))))
	}
}

// adminTargets returns admin and ops paths in many different spellings.
func adminTargets() []string {
	return []string{
		"/v1/push/smuggled?expire=0", "//v1/push/smuggled?expire=0", "/./v1/push/smuggled?expire=0", "/sub/../v1/push/smuggled?expire=0", "/%76%31/push/smuggled?expire=0",
		"/v1%2fpush%2fsmuggled?expire=0", "/1/admin/push/private?key=smuggled&expire=0", "/1/time/get/../../admin/push/private?key=smuggled&expire=0", "/admin/push?key=smuggled&expire=0",
		"http://localhost/v1/push/smuggled?expire=0", "http://ADMIN/v1/push/smuggled?expire=0", "/1/time/get;/../../../v1/push/smuggled", "/v1/push/smuggled\\..?expire=0",
		"/metrics", "/loglevel", "/debug/pprof/", "/v1/keys/k/tokens", "/v1/keys/k/connections", "/v1/cluster",
	}
}

// A public listener serves no admin or ops path, and an ops listener serves no admin path. This
// holds for any spelling of the path and any Host header.
func TestAdminPathsAreOnlyOnAdminListeners(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		watcher := testkit.Dial(t, n.Admin[0])
		watcher.Send(testkit.EncodeCommand("PSUBSCRIBE", "*"))
		watcher.Expect("*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
		for _, addr := range []string{n.Public[0], n.Ops[0]} {
			for _, target := range adminTargets() {
				for _, method := range []string{"POST", "GET", "PUT", "DELETE"} {
					if addr == n.Ops[0] && !strings.Contains(target, "push") && !strings.HasPrefix(target, "/v1") {
						continue
					}
					target := strings.ReplaceAll(target, "ADMIN", n.Admin[0])
					for _, more := range []string{"", "X-Original-URL: /v1/push/smuggled\r\nX-Rewrite-URL: /v1/push/smuggled\r\n"} {
						got := summarizeResponses(t, addr, method+" "+target+" HTTP/1.1\r\nHost: "+n.Admin[0]+"\r\n"+more+"Content-Length: 1\r\n\r\n1")
						if len(got) != 1 || !strings.HasPrefix(got[0], "4") {
							t.Errorf("%s %s on %s is answered %q, want a 4xx status", method, target, addr, got)
						}
					}
				}
			}
		}
		n.Push("after", "1", "?expire=0")
		watcher.Expect("*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$5\r\nafter\r\n$1\r\n1\r\n")
	})
}

// A web page can choose some bytes of other protocols, such as a TLS or WebRTC handshake. The node
// must not execute Redis commands that are embedded in them.
func TestCommandsInsideOtherProtocolsAreIgnored(t *testing.T) {
	const chosen = "\r\nPUBLISH smuggled 1\r\nPUBLISH smuggled 2\n*3\r\n$7\r\nPUBLISH\r\n$8\r\nsmuggled\r\n$1\r\n3\r\n"
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		watcher := testkit.Dial(t, n.Admin[0])
		watcher.Send(testkit.EncodeCommand("PSUBSCRIBE", "*"))
		watcher.Expect("*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n")
		for name, first := range map[string]string{
			"TLS": "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TLS of a length with a line end": "\x16\x03\x01\x0a\x0a\x01\x00\x0a\x06\x03\x03",
			"STUN": "\x00\x03\x00\x5c\x21\x12\xa4\x42", "a form": "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 200\r\n\r\n",
			"a page": "GET /" + strings.Repeat("x", 70_000) + " HTTP/1.1\r\nHost: localhost\r\n", "a form of another version": "POST / HTTP/3\r\nHost: localhost\r\n",
		} {
			p := testkit.Dial(t, n.Admin[0])
			p.TrySend(first + chosen)
			p.Conn.(interface{ CloseWrite() error }).CloseWrite()
			if got, _ := io.ReadAll(p.Reader); strings.Contains(string(got), ":1\r\n") {
				t.Errorf("%s: a command in it is answered: %q", name, got)
			}
		}
		n.Push("after", "1", "?expire=0")
		watcher.Expect("*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$5\r\nafter\r\n$1\r\n1\r\n")
	})
}

// The bytes after a WebSocket handshake are always frames and never a request, whether an event
// loop or net/http read the handshake.
func TestNoRequestBehindAWebSocketHandshake(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for name, before := range map[string]string{"a loop": "", "net/http": "GET /1/time/get HTTP/1.1\r\nHost: localhost\r\n\r\n"} {
			p := testkit.Dial(t, n.Public[0])
			p.Send(before + testkit.WSHandshake("k", "") + "GET /1/time/get HTTP/1.1\r\nHost: localhost\r\n\r\n")
			got, _ := io.ReadAll(p.Reader)
			_, behind, upgraded := strings.Cut(string(got), "101 Switching Protocols")
			if !upgraded || strings.Contains(behind, "HTTP/1.1") || !strings.Contains(behind, "\x88") {
				t.Errorf("by %s: got %q, want a WebSocket that is closed", name, got)
			}
		}
	})
}

// On an admin listener, an event loop serves the simple pushes of a connection, and hands the
// connection over to net/http at the first other request. For any input, the event loop and
// net/http together must find the same requests as net/http alone, and must not treat a body as a
// request. For comparison, the test sends the same stream after a request that net/http must serve,
// so that net/http handles the whole connection.
func TestNoSmuggling(t *testing.T) {
	testenv.Slow(t)
	targets := []string{
		"/v1/push/a?expire=0", "/v1/push/a?expire=0", "/v1/push/a%2Fb?expire=0", "/v1/push/%2e%2e/keys/a", "/v1/push/..?expire=0", "/v1/push/a%00?expire=0", "/v1/./push/a", "//v1/push/a",
		"http://localhost/v1/push/a?expire=0", "http://evil.example/v1/push/a?expire=0", "https:/v1/push/a", "*", "/v1/push/a#b", "/v1/push/a?expire=0#b", "/v1/push/a?expire=0&expire=1",
		"/v1/push/a;b?expire=0", "/v1/push/a\x7f", "/v1/push/\xff", "/v1/push/a b", "/v1/push", "/1/admin/push/private?key=a&expire=0", "/v1/keys/a", "/sub", "localhost:80", "/v1/push/a%2?expire=0",
	}
	const before = "GET /v1/keys/none HTTP/1.1\r\nHost: localhost\r\n\r\n"
	seed := testenv.Seed(t)
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		s := requestGenerator{rand.New(rand.NewPCG(seed, 1))}
		watcher := testkit.Dial(t, n.Admin[0])
		watcher.Send(testkit.EncodeCommand("PSUBSCRIBE", "smuggled*"))
		watcher.Expect("*3\r\n$10\r\npsubscribe\r\n$9\r\nsmuggled*\r\n:1\r\n")
		answered := 0
		for i := range *smugglingStreams {
			stream := s.stream(targets)
			got, want := summarizeResponses(t, n.Admin[0], stream), summarizeResponses(t, n.Admin[0], before+stream)
			if len(want) == 0 {
				t.Fatalf("seed %d, stream %d: net/http does not answer the request before %q", seed, i, stream)
			}
			want = want[1:]
			if strings.Join(got, "\n") != strings.Join(want, "\n") {
				t.Errorf("seed %d, stream %d:\n%q\nis answered\n%s\nby net/http alone\n%s", seed, i, stream, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
			answered += len(want)
		}
		t.Logf("seed %d: %d streams, %d answers", seed, *smugglingStreams, answered)
		if answered < *smugglingStreams/2 {
			t.Errorf("only %d answers were compared", answered)
		}
	})
}

// A proxy in front of the node may disagree with it about where a request with both Content-Length
// and chunked encoding ends. So the node does not execute any request that follows such a request.
func TestContentLengthWithChunksEndsConnection(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		for addr, first := range map[string]string{n.Admin[0]: "POST /v1/push/a?expire=0", n.Public[len(n.Public)-1]: "GET /1/time/get"} {
			const second = "GET /1/time/get HTTP/1.1\r\nHost: localhost\r\n\r\n"
			answers := summarizeResponses(t, addr, first+fmt.Sprintf(" HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 5+len(second))+second)
			if len(answers) != 1 {
				t.Errorf("%s: got the responses %q, want one", first, answers)
			}
		}
	})
}
