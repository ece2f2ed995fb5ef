package gateway_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

// An address that exhausts a shared resource must not delay other addresses. In these tests, the
// clients that exhaust the resource connect from 127.0.0.2, and the others from 127.0.0.1.
const (
	greedyAddress = "127.0.0.2"
	maxExtraDelay = time.Second // the extra delay that other clients may see
)

// subscribeCommand returns the command that subscribes to key with the given token, and resumes
// after messageID.
func subscribeCommand(key, token string, messageID int) string {
	args := []string{"sub", key, "3600", token, "1", fmt.Sprint(messageID)}
	text := fmt.Sprintf("*%d\r\n", len(args))
	for _, a := range args {
		text += fmt.Sprintf("$%d\r\n%s\r\n", len(a), a)
	}
	return text
}

// awaitCount waits until the function "count" returns at least the wanted value.
func awaitCount(t *testing.T, what string, want int64, count func() int64) {
	t.Helper()
	if !testkit.Poll(func() bool { return count() >= want }) {
		t.Fatalf("%s: %d, want %d", what, count(), want)
	}
}

// More than max_joining token checks of one address hang until the test ends. Clients from another
// address must be admitted meanwhile.
func TestSlowChecksOfOneAddressDelayNoOther(t *testing.T) {
	t.Parallel()
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		const limit = 8
		var checking atomic.Int64
		end := make(chan struct{})
		g := start(t, engine, func(cfg *gateway.Config) {
			cfg.Limits.MaxJoining, cfg.Limits.JoiningWait, cfg.Limits.FirstPacketTimeout = limit, time.Hour, time.Hour
			cfg.Access = gateway.VerifyWith(func(token string) (message.Credential, error) {
				if token == "slow" {
					checking.Add(1)
					<-end
				}
				return message.Credential{Kind: message.KeyJWT, Hash: [32]byte{1}}, nil
			})
		})
		t.Cleanup(func() { close(end) })
		for range 3 * limit {
			io.WriteString(dialFrom(t, greedyAddress, g.addr), subscribeCommand("k", "slow", 0))
		}
		awaitCount(t, "token checks of the greedy address", limit, checking.Load)
		for i := range 5 {
			if answer, err := trySubscribe(g.addr, i%2 == 0); answer != "in" {
				t.Fatalf("another client is answered %q, %v", answer, err)
			}
		}
	})
}

// Clients of one address request a backlog and do not read it, which uses up the memory for
// catch-ups. Other clients must still get their backlogs. The test does not run in parallel, so
// that the store reads for the first address finish in time.
func TestUnreadBacklogsOfOneAddressDelayNoOther(t *testing.T) {
	g := start(t, gateway.EngineAuto, func(cfg *gateway.Config) {
		cfg.Limits.MaxMemory, cfg.Limits.MaxPendingBytes = 4<<20, 4<<20
	})
	g.hub.SetLimits(255, 64<<20, 0)
	text := func(bytes int) string { return `"` + strings.Repeat("x", bytes) + `"` }
	const keys, missed = 5, 4
	// Vary the sizes, so that the unsent rest of a message is short for some clients and long for
	// others.
	for i := range keys {
		key := fmt.Sprint("big", i)
		g.push(t, key, text(i*(50<<10)), time.Hour)
		// Push more than the socket buffers hold.
		for range 4 + 2*gateway.SmallBufferBytes/(256<<10) {
			g.push(t, key, text(256<<10), time.Hour)
		}
	}
	for range missed {
		g.push(t, "k", text(256<<10), time.Hour)
	}
	before := g.timeCatchUp(t, missed)
	for i := range 8 * keys {
		c := dialWith(t, net.Dialer{Control: gateway.SmallBuffers}, greedyAddress, g.addr)
		io.WriteString(c, subscribeCommand(fmt.Sprint("big", i%keys), "", 0))
	}
	sent, since := int64(0), time.Now()
	awaitCount(t, "catch-ups that wait for memory while no client reads", 3, func() int64 {
		if now := g.Stats.Resent.Load(); now != sent {
			sent, since = now, time.Now()
		}
		if time.Since(since) < 100*time.Millisecond {
			return 0
		}
		return g.Stats.WaitingForMemory.Load()
	})
	if elapsed := g.timeCatchUp(t, missed); elapsed > before+maxExtraDelay {
		t.Errorf("another client gets its missed messages after %v, before %v", elapsed, before)
	}
}

// timeCatchUp returns the shortest time, of several tries, that a client needs to get its missed
// messages. The minimum is used because a busy machine slows down only some tries, whereas an
// address that uses up the memory slows down all of them.
func (g *server) timeCatchUp(t *testing.T, missed int) time.Duration {
	t.Helper()
	best := timeout
	for range 5 {
		start := time.Now()
		d, err := subscribe(g.addr, "k", 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Close() })
		for range missed {
			if _, _, _, _, err = d.next(); err != nil {
				break
			}
		}
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			t.Fatal(err)
		// Other errors mean that the client was closed, and the try does not count. That can happen
		// because a page that is larger than estimated briefly makes the client the largest
		// connection.
		case err == nil:
			best = min(best, time.Since(start))
		}
	}
	return best
}
