package limits

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var hostileTime = flag.Duration("hostile", 6*time.Second, "how long hostile clients connect in TestHostileConnections")

// Hostile clients send random bytes, valid commands in random order, and truncated, spliced and
// mutated sessions. They use every listener and protocol, and end their connections in every way.
// Meanwhile regular clients must miss no message. Afterwards the node must have logged no bug, must
// account for every connection, and must have freed their resources.
func TestHostileConnections(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	seed := testenv.Seed(t)
	cert, key, _ := testkit.SelfSigned(t, t.TempDir())
	secure := "127.0.0.1:0?tls_cert=" + url.QueryEscape(cert) + "&tls_key=" + url.QueryEscape(key)
	for _, engine := range testkit.Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			n := testkit.StartNode(t, "--engine", engine, "--legacy-rpc", "on", "--public", secure, "--admin", secure, "--first-packet-timeout", testkit.WaitTimeout.String(),
				"--max-pending-bytes", "256KiB", "--max-patterns", "16")
			c := &hostileLoad{soak: newSoak(n, 40), seed: seed}
			c.run(min(*hostileTime/2, time.Minute))
			before := measureFootprint(n)
			c.run(*hostileTime)
			c.check(t)
			expectFootprint(n, before)
			expectNoBug(n)
			expectAllAccounted(n)
			t.Logf("seed %d: %d hostile connections, %d bytes; %d regular connections, %d messages", seed, c.hostileConns.Load(), c.sent.Load(), c.connections.Load(), c.messages.Load())
		})
	}
}

// hostileLoad is a soak test with additional hostile clients.
type hostileLoad struct {
	*soak
	seed               uint64
	hostileConns, sent atomic.Int64
	rounds             uint64
}

// hostileClientCount is the number of concurrent hostile clients.
const hostileClientCount = 24

func (c *hostileLoad) run(d time.Duration) {
	ctx, cancel := context.WithTimeout(c.n.T.Context(), d)
	defer cancel()
	ended := c.start(ctx)
	gone := make(chan struct{})
	c.rounds++
	for i := range hostileClientCount {
		s := &hostileClient{hostileLoad: c, Rand: rand.New(rand.NewPCG(c.seed, c.rounds<<32|uint64(i)))}
		go func() {
			for ctx.Err() == nil {
				s.runSession(ctx)
			}
			gone <- struct{}{}
		}()
	}
	for range hostileClientCount {
		<-gone
	}
	<-ended
	c.finish()
}

// expectNoBug checks that the node's log and metrics show no internal error or panic.
func expectNoBug(n *testkit.Node) {
	n.T.Helper()
	for line := range strings.Lines(n.Stderr.String()) {
		if strings.Contains(line, "level=ERROR") || strings.Contains(line, "internal") || strings.Contains(line, "panic") {
			n.T.Errorf("the node logs: %s", line)
		}
	}
	for _, name := range []string{`gopush_http_refused_total{reason="internal"}`, `gopush_connections_closed_total{reason="panic"}`} {
		if v := n.MetricValue(name); v != 0 {
			n.T.Errorf("%s is %v", name, v)
		}
	}
}

var closedCounter = regexp.MustCompile(`(?m)^gopush_connections_(?:closed|http|links|rpc)_total(?:\{[^}]*\})? (\d+)`)

// expectAllAccounted waits until every accepted connection is counted as open, as closed for some
// reason, or as handed over to HTTP, a link or net/rpc.
func expectAllAccounted(n *testkit.Node) {
	n.T.Helper()
	testkit.Eventually(n.T, "every connection that was accepted is accounted for", func() bool {
		metrics, ended := testkit.DoHTTP(n.T, "GET", n.OpsURL("/metrics"), "").Body, 0
		for _, counter := range closedCounter.FindAllStringSubmatch(metrics, -1) {
			v, _ := strconv.Atoi(counter[1])
			ended += v
		}
		return float64(ended)+n.MetricValue("gopush_connections") >= n.MetricValue("gopush_connections_accepted_total")-2
	})
}

// hostileClient is a client that sends random and malformed input to the node.
type hostileClient struct {
	*hostileLoad
	*rand.Rand
}

// runSession opens a connection to a random listener, sends a random session, and ends the
// connection.
func (s *hostileClient) runSession(ctx context.Context) {
	addrs := []string{s.n.Public[0], s.n.Public[0], s.n.Admin[0], s.n.Admin[0], s.n.Ops[0], s.n.Public[1], s.n.Admin[1]}
	at := s.IntN(len(addrs))
	kind := []int{publicListener, publicListener, adminListener, adminListener, opsListener, publicListener, adminListener}[at]
	p, err := s.connect(addrs[at], at >= 5 && s.IntN(4) > 0)
	if err != nil {
		return // The node may reject hostile clients.
	}
	s.hostileConns.Add(1)
	stop := context.AfterFunc(ctx, func() { p.raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	read := make(chan struct{})
	if reads := s.IntN(5) > 0; reads {
		go func() { p.drain(); close(read) }()
	} else {
		close(read)
	}
	p.raw.SetWriteDeadline(time.Now().Add(time.Second))
	for _, part := range s.split(s.session(kind)) {
		n, err := p.Write([]byte(part))
		s.sent.Add(int64(n))
		if err != nil {
			break
		}
		sleep.For(ctx, time.Duration(s.IntN(3))*time.Millisecond)
	}
	s.disconnect(ctx, p)
	<-read
}

// disconnect ends a connection in a random way: with a reset, a half-close or a normal close.
func (s *hostileClient) disconnect(ctx context.Context, p *hostileConn) {
	switch s.IntN(5) {
	case 0:
		p.raw.SetLinger(0)
	case 1:
		p.raw.CloseWrite()
		sleep.For(ctx, time.Duration(s.IntN(50))*time.Millisecond)
	case 2:
		p.raw.CloseRead()
		sleep.For(ctx, time.Duration(s.IntN(20))*time.Millisecond)
	case 3:
		sleep.For(ctx, time.Duration(s.IntN(200))*time.Millisecond)
	}
	p.raw.Close()
}

// split splits text at random offsets, usually into few pieces.
func (s *hostileClient) split(text string) (parts []string) {
	for range s.IntN(1 + s.IntN(6)) {
		if at := s.IntN(len(text) + 1); at > 0 {
			parts, text = append(parts, text[:at]), text[at:]
		}
	}
	return append(parts, text)
}

// session returns the bytes that a hostile client sends to a listener of the given kind.
func (s *hostileClient) session(kind int) string {
	switch s.IntN(8) {
	case 0:
		return s.noise(s.IntN(4096))
	case 1:
		return s.validSession(kind) + s.noise(s.IntN(64))
	case 2, 3:
		return s.validSession(kind)
	case 4:
		a, b := s.validSession(kind), s.validSession(s.IntN(3))
		return a[:s.IntN(len(a)+1)] + b[s.IntN(len(b)+1):]
	default:
		return s.mutate(s.validSession(kind))
	}
}

func (s *hostileClient) noise(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(s.Uint32())
	}
	return string(b)
}

// mutate applies a few random changes to a session.
func (s *hostileClient) mutate(text string) string {
	for range 1 + s.IntN(6) {
		if len(text) == 0 {
			return text
		}
		at := s.IntN(len(text))
		end := min(len(text), at+1+s.IntN(20))
		switch s.IntN(7) {
		case 0:
			text = text[:at] + string(byte(s.Uint32())) + text[at+1:]
		case 1:
			text = text[:at] + text[end:]
		case 2:
			text = text[:at] + strings.Repeat(text[at:end], 1+s.IntN(30)) + text[end:]
		case 3:
			text = text[:at] + s.noise(s.IntN(16)) + text[at:]
		case 4:
			text = text[:at] + s.pick("\r\n", "\n", "\x00", "-1", "0", "$", "*", "99999999999", "9223372036854775807", "\xff\xff", "$-1\r\n", "*-1\r\n", "%00", "{", "\"") + text[at:]
		case 5:
			text = digitsPattern.ReplaceAllStringFunc(text, func(was string) string {
				if s.IntN(6) > 0 {
					return was
				}
				return s.pick("0", "-1", "1", "255", "65536", "2147483648", "18446744073709551616", "1e9", "007")
			})
		case 6:
			text = strings.Repeat(text, 1+s.IntN(20))
		}
		text = text[:min(len(text), 1<<20)]
	}
	return text
}

var digitsPattern = regexp.MustCompile(`\d+`)

func (s *hostileClient) pick(list ...string) string { return list[s.IntN(len(list))] }

func (s *hostileClient) key() string { return fmt.Sprint("hostile", s.IntN(8)) }
