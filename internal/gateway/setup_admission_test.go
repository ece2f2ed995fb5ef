package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// trySubscribe connects and subscribes to the key "k". It uses WebSocket if the argument "web" is
// true, and RESP otherwise. It returns "in" on success, and otherwise the answer with the retry
// time.
func trySubscribe(addr string, web bool) (answer string, err error) {
	c, err := net.DialTimeout("tcp", addr, timeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(timeout))
	r := bufio.NewReader(c)
	if !web {
		io.WriteString(c, "*6\r\n$3\r\nsub\r\n$1\r\nk\r\n$2\r\n60\r\n$1\r\nt\r\n$1\r\n1\r\n$1\r\n0\r\n")
		line, err := r.ReadString('\n')
		if line == "+h\r\n" {
			return "in", nil
		}
		return line, err
	}
	io.WriteString(c, "GET /sub?key=k&heartbeat=60&token=t HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	resp, err := http.ReadResponse(r, nil)
	switch {
	case err != nil:
		return "", err
	case resp.StatusCode == http.StatusSwitchingProtocols:
		return "in", nil
	}
	return resp.Status + " " + resp.Header.Get("Retry-After"), nil
}

// checkSlowly makes each token check take a while. It records the highest number of concurrent
// checks in the counter "worst".
func checkSlowly(cfg *gateway.Config, worst *atomic.Int64) {
	var checking atomic.Int64
	cfg.Limits.FirstPacketTimeout = timeout // Avoid timeouts on a slow machine.
	cfg.Access = gateway.VerifyWith(func(string) (message.Credential, error) {
		now := checking.Add(1)
		for was := worst.Load(); now > was && !worst.CompareAndSwap(was, now); was = worst.Load() {
		}
		time.Sleep(20 * time.Millisecond)
		checking.Add(-1)
		return message.Credential{Kind: message.KeyJWT, Hash: [32]byte{1}}, nil
	})
}

// connectMany starts the given number of clients, which retry until they are admitted. It returns
// how many rejections with a retry time there were over WebSocket and over RESP.
func connectMany(t *testing.T, addr string, count int) (webs, resps int64) {
	t.Helper()
	var clients sync.WaitGroup
	var rejected [2]atomic.Int64
	arriving := time.NewTicker(time.Millisecond)
	defer arriving.Stop()
	for i := range count {
		<-arriving.C
		web := i%2 == 0
		clients.Go(func() {
			pause := 100 * time.Millisecond
			for answer := ""; answer != "in"; time.Sleep(rand.N(pause)) {
				// Back off, because a machine that is busy rejecting clients admits none.
				pause = min(2*pause, 2*time.Second)
				var err error
				answer, err = trySubscribe(addr, web)
				switch {
				case answer == "in":
				case web && strings.HasPrefix(answer, "503 Service Unavailable ") && !strings.HasSuffix(answer, " "):
					rejected[0].Add(1)
				case !web && strings.HasPrefix(answer, "+r "):
					rejected[1].Add(1)
				default:
					t.Errorf("answered %q, %v", answer, err)
					return
				}
			}
		})
	}
	clients.Wait()
	return rejected[0].Load(), rejected[1].Load()
}

// When connection setup is slow, at most max_joining clients are being set up at once. The others
// wait.
func TestAdmissionLimitQueuesClients(t *testing.T) {
	t.Parallel()
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		var worst atomic.Int64
		g := start(t, engine, func(cfg *gateway.Config) {
			cfg.Limits.MaxJoining, cfg.Limits.JoiningWait = 4, time.Hour
			checkSlowly(cfg, &worst)
		})
		webs, resps := connectMany(t, g.addr, 100)
		t.Logf("100 were admitted, at most %d at a time; %d waited", worst.Load(), g.Stats.AdmissionWaits.Load())
		if g.Stats.AdmissionWaits.Load() == 0 || webs+resps > 0 {
			t.Errorf("%d waited, %d got a retry time, want some and none", g.Stats.AdmissionWaits.Load(), webs+resps)
		}
		// Allow twice max_joining, because loops that check the limit at the same time may each
		// admit a client.
		if worst.Load() > 8 {
			t.Errorf("%d were set up at a time, though max_joining is 4", worst.Load())
		}
	})
}

// If the wait would be too long, clients are rejected with a retry time, and are eventually
// admitted.
func TestLongAdmissionWaitGivesRetryTime(t *testing.T) {
	testenv.Slow(t) // The clients back off for random times.
	t.Parallel()
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		var worst atomic.Int64
		g := start(t, engine, func(cfg *gateway.Config) {
			// The gateway estimates the wait from all setup work. TLS handshakes are quick, and lower
			// the estimate to a few milliseconds, so JoiningWait must be far below that.
			cfg.Limits.MaxJoining, cfg.Limits.JoiningWait = 2, time.Microsecond
			checkSlowly(cfg, &worst)
		})
		webs, resps := connectMany(t, g.addr, 100)
		counted := func() int64 { return g.Stats.Closed[gateway.Busy].Load() }
		for end := time.Now().Add(timeout); counted() < webs+resps && time.Now().Before(end); time.Sleep(time.Millisecond) {
			// Wait, because a rejection is counted only when its connection is closed.
		}
		t.Logf("100 were admitted, at most %d at a time; %d got a retry time over WebSocket, %d over RESP", worst.Load(), webs, resps)
		if webs == 0 || resps == 0 || counted() < webs+resps {
			t.Errorf("%d got a retry time over WebSocket, %d over RESP, %d counted; want some, and all counted", webs, resps, counted())
		}
	})
}

// Connections that have not sent a complete request do not keep other clients out.
func TestSilentConnectionsDoNotBlockAdmission(t *testing.T) {
	t.Parallel()
	g := start(t, gateway.EngineAuto, func(cfg *gateway.Config) { cfg.Limits.MaxJoining, cfg.Limits.JoiningWait = 1, time.Hour })
	for range 20 {
		c, err := net.Dial("tcp", g.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		fmt.Fprint(c, "*")
	}
	if answer, err := trySubscribe(g.addr, false); answer != "in" {
		t.Errorf("answered %q, %v, want to be in", answer, err)
	}
}
