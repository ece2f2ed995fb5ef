package gateway_test

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/namespace"
)

// startWithPolicies starts a gateway with three policies for slow clients: SlowDrop for the key
// prefix "d", SlowLatest for "l", and SlowClose for "lc".
func startWithPolicies(t *testing.T, engine gateway.Engine) *server {
	return start(t, engine, func(cfg *gateway.Config) {
		cfg.Limits.MaxPendingBytes = slowPending
		cfg.Limits.Namespaces = namespace.New(namespace.Defaults{},
			namespace.Namespace{Prefix: "d", SlowConsumers: new(namespace.SlowDrop)},
			namespace.Namespace{Prefix: "l", SlowConsumers: new(namespace.SlowLatest)},
			namespace.Namespace{Prefix: "lc", SlowConsumers: new(namespace.SlowClose)},
		)
	})
}

// slowMessages is a number of 32 KiB messages that exceeds slowPending plus the socket buffers of a
// client that uses gateway.SmallBuffers.
const slowMessages = 2 * (gateway.SmallBufferBytes + slowPending) / (32 << 10) / 3 * 3

const slowPending = 256 << 10

// A subscriber stops reading for a while. Unless the policy of its key is SlowClose, it stays
// connected and gets all stored messages, once and in order. With SlowLatest, it also ends with the
// newest message.
func TestSlowPoliciesForSubscriber(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		for _, key := range []string{"d", "l", "lc", "x"} {
			t.Run(key, func(t *testing.T) {
				t.Parallel()
				checkSlowReader(t, startWithPolicies(t, engine), key)
			})
		}
	})
}

func checkSlowReader(t *testing.T, g *server, key string) {
	d, err := subscribeSmallBuffers(g.addr, key, -1)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	const messages, every = slowMessages, slowMessages / 8
	filler := `"` + strings.Repeat("x", 32<<10) + `"`
	var stored, last int64
	needed := make(map[int64]bool)
	for i := range messages {
		expire := time.Duration(0)
		if i%every == 0 {
			expire = time.Hour
		}
		r := g.push(t, key, filler, expire)
		last = r.ID
		if expire > 0 {
			stored++
			needed[r.ID] = true
		}
	}
	if key == "x" || key == "lc" {
		awaitCount(t, "connections closed as slow", 1, g.Stats.Closed[gateway.Slow].Load)
		return
	}
	awaitCount(t, "messages dropped for the slow client", 1, func() int64 { return g.Stats.DroppedSlow.Load() + g.Stats.SwitchedToCatchUp.Load() })
	got, seen := 0, int64(0)
	for seen < last || len(needed) > 0 {
		messageID, _, _, _, err := d.next()
		if err != nil {
			t.Fatalf("after %d messages, %d stored ones missing: %v", got, len(needed), err)
		}
		if messageID <= seen {
			t.Fatalf("message %d arrived after %d", messageID, seen)
		}
		seen, got = messageID, got+1
		if key[0] == 'd' && len(needed) == 1 && needed[messageID] {
			last = messageID // The unstored messages after the last stored one may all be dropped.
		}
		delete(needed, messageID)
	}
	if got == messages {
		t.Errorf("no message was dropped from %d KiB of unread output", messages*len(filler)>>10)
	}
	// The subscriber has caught up, and must get new messages again.
	for try := 0; ; try++ {
		r := g.push(t, key, `"again"`, time.Hour)
		for seen < r.ID {
			messageID, _, _, _, err := d.next()
			if err != nil {
				t.Fatal(err)
			}
			seen = messageID
		}
		if seen == r.ID {
			return
		}
	}
}

// A Redis client stops reading for a while. With the policy SlowLatest, it then gets the newest
// message of each of its keys. With SlowDrop, it gets stored messages from the store when it reads
// again.
func TestSlowPoliciesForRedisClient(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startRedis(t, engine)
		limits := gateway.Limits{
			MaxKeyBytes: 255, MaxCommandBytes: [3]int{64 << 10, 64 << 10}, MaxHeadBytes: 8 << 10, MaxArguments: 1024, MaxConnections: 1000,
			MaxPendingBytes: slowPending, MaxPendingMessages: 1024, FirstPacketTimeout: timeout,
			Namespaces: namespace.New(namespace.Defaults{},
				namespace.Namespace{Prefix: "l", SlowConsumers: new(namespace.SlowLatest)},
				namespace.Namespace{Prefix: "d", SlowConsumers: new(namespace.SlowDrop)},
			),
		}
		g.SetLimits(limits)
		open := func(keys ...string) (*bufio.Reader, net.Conn) {
			c, err := (&net.Dialer{Control: gateway.SmallBuffers}).Dial("tcp", g.addr)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			c.SetDeadline(time.Now().Add(timeout))
			fmt.Fprintf(c, "SUBSCRIBE %s\r\n", strings.Join(keys, " "))
			r := bufio.NewReader(c)
			for range 6 * len(keys) {
				if _, err := r.ReadString('\n'); err != nil {
					t.Fatal(err)
				}
			}
			return r, c
		}
		filler := `"` + strings.Repeat("x", 32<<10) + `"`
		newest, _ := open("l1", "l2", "l3")
		for i := range slowMessages {
			g.push(t, fmt.Sprint("l", 1+i%3), fmt.Sprintf(`"%d %s"`, i, filler), 0)
		}
		last := map[string]int{"l1": -1, "l2": -1, "l3": -1}
		got := 0
		for last["l1"] < slowMessages-3 || last["l2"] < slowMessages-2 || last["l3"] < slowMessages-1 {
			key, text, err := readPublished(newest)
			if err != nil {
				t.Fatalf("after %v: %v", last, err)
			}
			n := -1
			fmt.Sscanf(text, `"%d `, &n)
			if n <= last[key] {
				t.Fatalf("%s: %d arrived after %d", key, n, last[key])
			}
			last[key] = n
			got++
		}
		if got == slowMessages {
			t.Errorf("no message was dropped")
		}
		for key, expire := range map[string]time.Duration{"d1": 0, "d2": time.Hour} {
			r, _ := open(key)
			for range slowMessages {
				g.push(t, key, filler, expire)
			}
			g.push(t, key, `"end"`, expire)
			n := 0
			var err error
			for ; err == nil && n <= 2*slowMessages; n++ {
				var text string
				_, text, err = readPublished(r)
				if text == `"end"` {
					break
				}
				// The end marker may have been dropped. Push it again, now that the queue is
				// emptying.
				if expire == 0 {
					g.push(t, key, `"end"`, 0)
				}
			}
			if err != nil || expire > 0 && n != slowMessages {
				t.Errorf("%s: after %d messages: %v", key, n, err)
			}
		}
	})
}

// readPublished reads a message of pub/sub over RESP2.
func readPublished(r *bufio.Reader) (key, text string, err error) {
	for i := range 7 {
		line, err := r.ReadString('\n')
		if err != nil {
			return "", "", err
		}
		line = strings.TrimSuffix(line, "\r\n")
		switch i {
		case 4:
			key = line
		case 6:
			text = line
		}
	}
	return key, text, nil
}

// A slow subscriber has switched to catch-up, and its missed messages are deleted before it reads
// them. The client would not understand a gap notice, so it must be disconnected.
func TestGapDuringCatchUpClosesSlowClient(t *testing.T) {
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := startWithPolicies(t, engine)
		d, err := subscribeSmallBuffers(g.addr, "d", -1)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		filler := fmt.Sprintf("%q", strings.Repeat("x", 32<<10))
		pushed := 1
		for n := 0; n < slowMessages || g.Stats.SwitchedToCatchUp.Load() == 0; n++ {
			pushed++
			g.push(t, "d", filler, time.Hour)
			if n > 2000 {
				t.Fatal("the subscriber never switched to catch-up")
			}
		}
		if _, err := g.hub.Delete(t.Context(), "d"); err != nil {
			t.Fatal(err)
		}
		last := g.push(t, "d", `"after"`, time.Hour)
		for got := 1; err == nil; got++ {
			var messageID int64
			messageID, _, _, _, err = d.next()
			switch {
			case err != nil || messageID != last.ID:
			case got == pushed:
				// No message was lost: the catch-up had read all of them before the deletion, or
				// they all fit into the socket buffers.
				return
			default:
				t.Fatalf("the client got a message after an unreported gap: %d of %d messages", got, pushed)
			}
		}
		// Over TLS, the client may see the close alert before the close is counted.
		awaitCount(t, fmt.Sprintf("connections closed as slow after %q", err), 1, g.Stats.Closed[gateway.Slow].Load)
	})
}
