package gateway_test

import (
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/testkit"
)

// find returns the connections that match s.
func (g *server) find(t *testing.T, s gateway.Search) []gateway.Connection {
	t.Helper()
	found, err := g.Find(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func keysOf(found []gateway.Connection) string {
	var all []string
	for _, c := range found {
		all = append(all, c.Keys...)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func connect(t *testing.T, g *server, key string) *subscriberConn {
	t.Helper()
	d, err := subscribe(g.addr, key, -1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return d
}

// awaitNoPendingOutput waits until no connection counts as slow. A client can read the answer to
// its subscription before the gateway notices that the write has ended.
func awaitNoPendingOutput(t *testing.T, g *server) {
	t.Helper()
	testkit.Eventually(t, "no connection has pending output", func() bool {
		return len(g.find(t, gateway.Search{Slow: true, Limit: 1})) == 0
	})
}

// Find selects connections by key and by address, and its pages of results omit no connection.
// Disconnect closes a connection that was found.
func TestFindAndDisconnect(t *testing.T) {
	t.Parallel()
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		before := time.Now().Add(-2 * time.Second)
		g := start(t, engine, nil)
		var want []string
		clients := map[string]*subscriberConn{}
		for i := range 100 {
			key := fmt.Sprintf("key%02d", i)
			want, clients[key] = append(want, key), connect(t, g, key)
		}
		awaitNoPendingOutput(t, g) // Pending bytes would change a connection's rank between pages.
		var pages []gateway.Connection
		for _, newest := range []bool{false, true} {
			pages = nil
			for s := (gateway.Search{Limit: 7, Newest: newest}); ; s.After = pages[len(pages)-1].Place {
				page := g.find(t, s)
				if len(page) == 0 {
					break
				}
				pages = append(pages, page...)
			}
			if got := keysOf(pages); got != strings.Join(want, " ") {
				t.Errorf("pages of 7, newest first: %v, have %s, want key00 to key99", newest, got)
			}
		}
		c := pages[0]
		if c.Subscriptions != 1 || c.Connected.Before(before) || c.Connected.After(time.Now()) || c.TLS != (engine == overTLS) {
			t.Errorf("a connection is described as %+v", c)
		}
		at := netip.MustParseAddrPort(c.Address)
		for name, s := range map[string]gateway.Search{
			"key":     {Key: c.Keys[0], Limit: 9},
			"address": {Network: netip.PrefixFrom(at.Addr(), 32), Port: at.Port(), Limit: 9},
		} {
			if got := g.find(t, s); len(got) != 1 || got[0].Number != c.Number {
				t.Errorf("by %s there is %+v, want %+v", name, got, c)
			}
		}
		for name, s := range map[string]gateway.Search{
			"key":     {Key: "other", Limit: 9},
			"network": {Network: netip.MustParsePrefix("192.0.2.0/24"), Limit: 9},
		} {
			if got := g.find(t, s); len(got) != 0 {
				t.Errorf("a search by an unused %s finds %+v", name, got)
			}
		}

		for _, want := range []bool{true, false} {
			keys, err := g.Disconnect(t.Context(), c.Number)
			if want != slices.Equal(keys, c.Keys) || err != nil {
				t.Errorf("Disconnect = %v, %v, want that it was there: %v", keys, err, want)
			}
			io.Copy(io.Discard, clients[c.Keys[0]]) // Wait until the connection is closed.
		}
		if got := g.find(t, gateway.Search{Key: c.Keys[0], Limit: 9}); len(got) != 0 {
			t.Errorf("a closed connection is found: %+v", got)
		}
	})
}

// The slowest client is listed first, with the ID of the last message that was written to it.
func TestFindListsSlowConnectionsFirst(t *testing.T) {
	t.Parallel()
	forEachEngine(t, func(t *testing.T, engine gateway.Engine) {
		g := start(t, engine, func(cfg *gateway.Config) { cfg.Limits.MaxPendingBytes = 64 << 20 })
		for range 20 {
			connect(t, g, "idle")
		}
		awaitNoPendingOutput(t, g)
		slow, err := subscribeSmallBuffers(g.addr, "slow", -1)
		if err != nil {
			t.Fatal(err)
		}
		defer slow.Close()
		var ids []int64
		payload := strings.Repeat("x", 128<<10)
		// Push 1 MiB more than the socket buffers hold.
		for range (gateway.SmallBufferBytes + 1<<20) / len(payload) {
			ids = append(ids, g.push(t, "slow", payload, time.Minute).ID)
		}
		awaitCount(t, "bytes that wait", 1<<20, func() int64 { return int64(g.find(t, gateway.Search{Key: "slow", Limit: 1})[0].Bytes) })
		all := g.find(t, gateway.Search{Limit: 30})
		if len(all) != 21 || all[0].Keys[0] != "slow" || all[0].Bytes < 1<<20 || all[0].Messages == 0 {
			t.Fatalf("%d connections, the first is %+v, want 21 and the slow one", len(all), all[0])
		}
		if only := g.find(t, gateway.Search{Slow: true, Limit: 30}); len(only) != 1 || only[0].Number != all[0].Number {
			t.Errorf("slow are %+v, want %+v", only, all[0])
		}
		if at := all[0].Sent; at != 0 && at >= ids[len(ids)-1] {
			t.Errorf("sent up to %d, though the last message %d waits", at, ids[len(ids)-1])
		}
		for range ids {
			if _, _, _, _, err := slow.next(); err != nil {
				t.Fatal(err)
			}
		}
		var now gateway.Connection
		// The gateway may notice the end of the write a moment later than the client.
		for end := time.Now().Add(timeout); time.Now().Before(end); {
			now = g.find(t, gateway.Search{Key: "slow", Limit: 1})[0]
			if now.Bytes == 0 {
				break
			}
		}
		if now.Sent != ids[len(ids)-1] || now.Bytes > 0 {
			t.Errorf("after the client has read all: %+v, want nothing queued and %d", now, ids[len(ids)-1])
		}
	})
}

// Concurrent searches share a scan, and each gets its own result.
func TestConcurrentSearches(t *testing.T) {
	t.Parallel()
	g := start(t, gateway.EngineAuto, nil)
	for i := range 50 {
		connect(t, g, fmt.Sprintf("key%d", i))
	}
	var searches sync.WaitGroup
	for i := range 200 {
		searches.Go(func() {
			key := fmt.Sprintf("key%d", i%50)
			if found, err := g.Find(t.Context(), gateway.Search{Key: key, Limit: 2}); err != nil || keysOf(found) != key {
				t.Errorf("Find(%q) = %+v, %v", key, found, err)
			}
		})
	}
	searches.Wait()
}

func TestFindWithLimitBelowOneFindsNothing(t *testing.T) {
	t.Parallel()
	g := start(t, gateway.EngineAuto, nil)
	connect(t, g, "k")
	for _, limit := range []int{0, -1} {
		if found := g.find(t, gateway.Search{Limit: limit}); len(found) != 0 {
			t.Errorf("Find with limit %d = %+v, want nothing", limit, found)
		}
	}
}
