package test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

// connectAllCentrifuge connects a client of each kind and transport through r, and subscribes them
// all to key.
func connectAllCentrifuge(t *testing.T, r *switchProxy, key string) (all []*centrifugeClient) {
	t.Helper()
	for _, kind := range centrifugeSDKs() {
		all = append(all, kind.connect(t, centrifugeRequest{URL: r.addr()}))
	}
	for _, fallback := range []string{"http_stream", "sse"} {
		c := centrifugeSDKNamed("js-json").connect(t, centrifugeRequest{URL: r.addr(), Transports: []string{fallback}})
		c.name += " over " + fallback
		all = append(all, c)
	}
	for _, c := range all {
		c.subscribe(key)
	}
	return all
}

// Connections are cut repeatedly during pushes. Each client must receive each message once and in
// order.
func TestCentrifugeResumesAfterDisconnects(t *testing.T) {
	forEachCentrifugeServer(t, "", func(t *testing.T, s *centrifugeServer) {
		r := newSwitchProxy(t, s.addr)
		clients := connectAllCentrifuge(t, r, "cuts")
		var want []string
		var cuts sync.WaitGroup
		for range 8 {
			before := map[*centrifugeClient]int{}
			for _, c := range clients {
				before[c] = len(c.eventsOf("subscribed", "cuts"))
			}
			for i := range 15 {
				if i == 5 {
					cuts.Go(r.cut) // Pushes continue meanwhile.
				}
				data := fmt.Sprintf(`{"n":%d}`, len(want))
				s.pushAll(t, "cuts", data)
				want = append(want, data)
			}
			cuts.Wait()
			for _, c := range clients {
				c.awaitSubscribed("cuts", before[c]+1)
			}
		}
		for _, c := range clients {
			c.expectMessages("cuts", want...)
		}
	})
}

// A client's connection stalls while more messages arrive than the server may buffer for it. The
// client must still receive all of them later.
func TestCentrifugeSlowReader(t *testing.T) {
	forEachCentrifugeServer(t, "", func(t *testing.T, s *centrifugeServer) {
		r := newSwitchProxy(t, s.addr)
		clients := connectAllCentrifuge(t, r, "slow")
		var want []string
		for i := range 130 {
			want = append(want, fmt.Sprintf(`{"n":%d,"text":%q}`, i, strings.Repeat("x", 50_000)))
		}
		func() {
			r.stall.Lock()
			defer r.stall.Unlock()
			s.pushAll(t, "slow", want...)
		}()
		for _, c := range clients {
			c.expectMessages("slow", want...)
		}
	})
}

// A node is killed under load and restarted on the same data. Each client must receive each
// acknowledged message once and in order.
func TestCentrifugeResumesAfterKills(t *testing.T) {
	t.Parallel()
	flags := []string{"--max-stored-per-key", "100000"}
	n := startNode(t, flags...)
	r := newSwitchProxy(t, n.public[0])
	clients := connectAllCentrifuge(t, r, "kills")
	l := newLedger("kills")
	for range 3 {
		l.publish(n, 4, 200)
		n = startNodeIn(t, n.dir, flags...)
		r.target.Store(&n.public[0])
	}
	end, err := n.tryPushID("kills", `"end"`, "3600")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		eventually(t, c.name+": the last message comes", func() bool {
			got := c.eventsOf("publication", "kills")
			return len(got) > 0 && got[len(got)-1].Offset == end
		})
		got, last := map[int64]string{}, int64(0)
		for _, e := range c.eventsOf("publication", "kills") {
			if e.Offset <= last {
				t.Errorf("%s: the message %d came behind %d", c.name, e.Offset, last)
			}
			last, got[e.Offset] = e.Offset, e.Data
		}
		for id, payload := range l.stored["kills"] {
			if got[id] != payload {
				t.Errorf("%s: the message %d came as %q, want %s", c.name, id, got[id], payload)
			}
		}
	}
}
