package gateway_test

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/testkit"
)

// startTLS starts a gateway with a TLS listener and returns its address.
func startTLS(t *testing.T, set func(*gateway.Config)) (g *server, addr string) {
	t.Helper()
	g = start(t, gateway.EngineAuto, set)
	ln, err := g.ListenAll(t.Context(), gateway.Public, "127.0.0.1:0", selfSigned(t))
	if err != nil {
		t.Fatal(err)
	}
	return g, ln.Addr().String()
}

// forEachTLSVersion runs the given test with each supported version of TLS.
func forEachTLSVersion(t *testing.T, test func(t *testing.T, client *tls.Config)) {
	for name, version := range map[string]uint16{"1.2": tls.VersionTLS12, "1.3": tls.VersionTLS13} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
		})
	}
}

// fixedPieceConn is a connection that splits each write into pieces of a fixed size.
type fixedPieceConn struct {
	net.Conn
	size int
}

func (c fixedPieceConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		k := 0
		k, err = c.Conn.Write(p[n:min(n+c.size, len(p))])
		n += k
	}
	return n, err
}

func dialTCP(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(timeout))
	return c
}

const subK = "*5\r\n$3\r\nsub\r\n$1\r\nk\r\n$2\r\n60\r\n$0\r\n\r\n$1\r\n1\r\n"

// The handshake and later records work when they arrive byte by byte or in pieces of any size.
func TestTLSInputMayBeSplitAnywhere(t *testing.T) {
	g, addr := startTLS(t, nil)
	forEachTLSVersion(t, func(t *testing.T, client *tls.Config) {
		// Use one key per TLS version, because the versions run in parallel.
		key := t.Name()[len(t.Name())-1:]
		for _, size := range []int{1, 2, 5, 6, 37, 1 << 20} {
			c := tls.Client(fixedPieceConn{dialTCP(t, addr), size}, client)
			// Write byte by byte, so that each byte is a TLS record of its own.
			for _, b := range []byte(strings.Replace(subK, "\nk", "\n"+key, 1)) {
				if _, err := c.Write([]byte{b}); err != nil {
					t.Fatalf("in pieces of %d: %v", size, err)
				}
			}
			io.WriteString(c, "hhh")
			wantBytes(t, c, strings.Repeat("+h\r\n", 4))
			g.push(t, key, `"x"`, 0)
			wantBytes(t, c, `$`)
			c.Close()
		}
	})
}

func wantBytes(t *testing.T, r io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); err != nil || string(got) != want {
		t.Fatalf("read %q, %v, want %q", got[:n], err, want)
	}
}

// Clients send heartbeats in randomly split records while messages of random sizes are pushed to
// them. Every message must arrive once and in order, and every heartbeat must be answered.
func TestTLSMatchesModel(t *testing.T) {
	g, addr := startTLS(t, func(cfg *gateway.Config) { cfg.Limits.MaxPendingMessages, cfg.Limits.MaxPendingBytes = 1<<20, 1<<30 })
	forEachTLSVersion(t, func(t *testing.T, client *tls.Config) {
		const clients, messages = 5, 300
		key := "k" + t.Name()[len(t.Name())-1:]
		var running sync.WaitGroup
		var ready sync.WaitGroup
		ready.Add(clients)
		for range clients {
			running.Go(func() {
				c := tls.Client(randomPieceConn{dialTCP(t, addr)}, client)
				defer c.Close()
				io.WriteString(c, strings.Replace(subK, "$1\r\nk", "$2\r\n"+key, 1))
				r := bufio.NewReaderSize(c, 1+rand.IntN(1<<16))
				line, err := r.ReadString('\n')
				ready.Done()
				if line != "+h\r\n" {
					t.Errorf("subscribed with %q, %v", line, err)
					return
				}
				const heartbeats = 1<<15 + 1000
				beats := 0
				running.Go(func() {
					left := heartbeats
					for range 50 {
						n := 1 + rand.IntN(20)
						io.WriteString(c, strings.Repeat("h", n))
						left -= n
					}
					// This write is large enough to span several TLS records.
					io.WriteString(c, strings.Repeat("h", left))
				})
				for next := 0; next < messages || beats < heartbeats; {
					line, err := r.ReadString('\n')
					switch {
					case err != nil:
						t.Errorf("after %d messages and %d heartbeats: %v", next, beats, err)
						return
					case line == "+h\r\n":
						beats++
					case strings.HasPrefix(line, "{"):
						if want := fmt.Sprintf(`{"msg":"%d-`, next); !strings.HasPrefix(line, want) {
							t.Errorf("got %.40q, want %q", line, want)
							return
						}
						next++
					}
				}
			})
		}
		ready.Wait()
		for i := range messages {
			g.push(t, key, fmt.Sprintf(`"%d-%s"`, i, strings.Repeat("x", rand.IntN(1<<rand.IntN(17)))), 0)
		}
		running.Wait()
	})
}

// A client that sends invalid TLS before, during or after the handshake is closed without affecting
// other clients.
func TestGarbageOverTLS(t *testing.T) {
	var limits gateway.Limits
	g, addr := startTLS(t, func(cfg *gateway.Config) { limits, cfg.HandshakeTimeout = cfg.Limits, time.Second })
	other, err := subscribe(relayTLS(t, addr, &tls.Config{InsecureSkipVerify: true}), "other", -1)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	// Some damage makes both sides of a handshake wait, until the timeout closes the connection.
	limits.FirstPacketTimeout = time.Second
	g.SetLimits(limits)
	var rounds sync.WaitGroup
	for round := range 60 {
		c := dialTCP(t, addr)
		rounds.Go(func() { sendGarbage(t, c, round) })
	}
	rounds.Wait()
	g.push(t, "other", `"still"`, 0)
	if _, _, text, _, err := other.next(); text != "still" {
		t.Fatalf("another connection got %q, %v", text, err)
	}
	awaitConnections(t, g, 1)
}

func sendGarbage(t *testing.T, c net.Conn, round int) {
	damaged := &corruptingConn{Conn: c, after: rand.IntN(6), version: uint16(tls.VersionTLS12 + round%2)}
	if round%3 == 0 {
		io.WriteString(c, randomBytes(1+rand.IntN(400)))
	} else {
		sent := tls.Client(damaged, &tls.Config{InsecureSkipVerify: true, MaxVersion: damaged.version})
		sent.Handshake()
		for range 6 {
			io.WriteString(sent, "h")
		}
	}
	c.(*net.TCPConn).CloseWrite()
	if _, err := io.Copy(io.Discard, c); err != nil && isTimeout(err) {
		t.Errorf("round %d, damaged after %d writes: not closed", round, damaged.after)
	}
	c.Close()
}

func randomBytes(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	if rand.IntN(2) == 0 {
		copy(b, "\x16\x03\x01")
	}
	return string(b)
}

// corruptingConn is a connection that changes a bit, or adds or drops a byte, in one of its writes.
type corruptingConn struct {
	net.Conn
	after   int // number of writes before the damaged one
	version uint16
}

func (c *corruptingConn) Write(p []byte) (int, error) {
	c.after--
	if c.after == -1 {
		b := bytes.Clone(p)
		switch at := rand.IntN(len(b)); rand.IntN(3) {
		case 0:
			b[at] ^= 1 << rand.IntN(8)
		case 1:
			b = append(b[:at], b[at+1:]...)
		default:
			b = append(b[:at], append([]byte{byte(rand.Uint32())}, b[at:]...)...)
		}
		c.Conn.Write(b)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func isTimeout(err error) bool {
	ne, ok := errors.AsType[net.Error](err)
	return ok && ne.Timeout()
}

func awaitConnections(t *testing.T, g *server, want int) {
	t.Helper()
	if !testkit.Poll(func() bool { return g.Connections() == want }) {
		t.Fatalf("%d connections are open, want %d", g.Connections(), want)
	}
}

// A client that sends nothing or stalls in the handshake is closed after the timeout and leaves
// nothing behind.
func TestStalledHandshakeTimesOut(t *testing.T) { forEachPlainEngine(t, testStalledHandshake) }

func testStalledHandshake(t *testing.T, engine gateway.Engine) {
	g, addr := startTLS(t, func(cfg *gateway.Config) {
		cfg.Engine, cfg.Limits.FirstPacketTimeout, cfg.HandshakeTimeout = engine, time.Second, time.Second
	})
	hello := clientHello(t)
	sent := []string{"", hello[:3], hello[:len(hello)-1], hello}
	var all []net.Conn
	for _, b := range sent {
		c := dialTCP(t, addr)
		io.WriteString(c, b)
		all = append(all, c)
	}
	for i, c := range all {
		if _, err := io.Copy(io.Discard, c); err != nil && isTimeout(err) {
			t.Errorf("a client that sent %d bytes of the handshake was not closed", len(sent[i]))
		}
	}
	awaitConnections(t, g, 0)
	if n := g.Stats.Closed[gateway.HandshakeFailed].Load(); n != int64(len(sent)) {
		t.Errorf("%d handshakes failed, want %d", n, len(sent))
	}
}

// clientHello returns the first bytes that a TLS client sends. They have a key for X25519, so that
// a node with only that curve need not ask for another one.
func clientHello(t *testing.T) string {
	ours, client := net.Pipe()
	go tls.Client(client, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519MLKEM768, tls.X25519}}).Handshake()
	defer client.Close()
	defer ours.Close()
	b := make([]byte, 16<<10)
	n, err := ours.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	return string(b[:n])
}

// A graceful close ends with the TLS alert close_notify.
func TestGracefulCloseSendsTLSAlert(t *testing.T) {
	g, addr := startTLS(t, nil)
	for name, end := range map[string]func(c *tls.Conn){
		"refused": func(c *tls.Conn) { io.WriteString(c, "*1\r\n$3\r\nfoo\r\n") },
		"kicked": func(c *tls.Conn) {
			io.WriteString(c, subK)
			wantBytes(t, c, "+h\r\n")
			g.hub.Kick(t.Context(), "k")
		},
		"peer left": func(c *tls.Conn) {
			c.Handshake()
			c.CloseWrite()
		},
	} {
		t.Run(name, func(t *testing.T) {
			seen := &recordingConn{Conn: dialTCP(t, addr)}
			// In TLS 1.2, alerts are recognizable on the wire.
			c := tls.Client(seen, &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12})
			end(c)
			if _, err := io.Copy(io.Discard, c); err != nil {
				t.Fatal(err)
			}
			const alert, alertSize = 21, 5 + 8 + 2 + 16
			if b := seen.all; len(b) < alertSize || b[len(b)-alertSize] != alert {
				t.Errorf("the last of %d bytes are no alert", len(b))
			}
		})
	}
}

// recordingConn is a connection that remembers what it read.
type recordingConn struct {
	net.Conn
	all []byte
}

func (c *recordingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.all = append(c.all, p[:n]...)
	return n, err
}

// An idle TLS connection has no goroutine.
func TestIdleTLSConnectionHasNoGoroutine(t *testing.T) {
	gateway.NeedEngine(t, gateway.EngineEpoll)
	const connections = 200
	g, addr := startTLS(t, nil)
	before := runtime.NumGoroutine()
	for range connections {
		c := tls.Client(dialTCP(t, addr), &tls.Config{InsecureSkipVerify: true})
		io.WriteString(c, subK)
		wantBytes(t, c, "+h\r\n")
	}
	deadline := time.Now().Add(timeout)
	for n := runtime.NumGoroutine(); n > before+connections/4; n = runtime.NumGoroutine() {
		if time.Now().After(deadline) {
			t.Fatalf("%d goroutines for %d connections, and %d before them", n, connections, before)
		}
		time.Sleep(time.Millisecond)
	}
	if got := g.Stats.Handshakes.Load(); got != connections {
		t.Errorf("%d handshakes, want %d", got, connections)
	}
}

// A client that reconnects resumes its TLS session.
func TestSessionsAreResumed(t *testing.T) {
	g, addr := startTLS(t, nil)
	forEachTLSVersion(t, func(t *testing.T, client *tls.Config) {
		client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		for i := range 2 {
			c := tls.Client(dialTCP(t, addr), client)
			io.WriteString(c, subK)
			wantBytes(t, c, "+h\r\n")
			if got := c.ConnectionState().DidResume; got != (i == 1) {
				t.Errorf("connection %d resumed: %v", i+1, got)
			}
			c.Close()
		}
	})
	t.Cleanup(func() {
		if n := g.Stats.HandshakesResumed.Load(); n != 2 {
			t.Errorf("%d handshakes resumed, want 2", n)
		}
	})
}

// A client that sends its request and closes its side while the server is still finishing the
// handshake gets its answer.
func TestHalfCloseDuringHandshakeIsAnswered(t *testing.T) {
	forEachPlainEngine(t, testHalfCloseDuringHandshake)
}

func testHalfCloseDuringHandshake(t *testing.T, engine gateway.Engine) {
	_, addr := startTLS(t, func(cfg *gateway.Config) { cfg.Engine = engine })
	forEachTLSVersion(t, func(t *testing.T, client *tls.Config) {
		var rounds sync.WaitGroup
		for range 100 {
			socket := dialTCP(t, addr)
			rounds.Go(func() {
				c := tls.Client(socket, client)
				io.WriteString(c, "*1\r\n$3\r\nfoo\r\n")
				c.CloseWrite()
				socket.(*net.TCPConn).CloseWrite()
				if got, err := io.ReadAll(c); err != nil || string(got) != "-p\r\n" {
					t.Errorf("answered %q, %v", got, err)
				}
			})
		}
		rounds.Wait()
	})
}
