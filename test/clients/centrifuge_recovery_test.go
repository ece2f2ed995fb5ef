package clients

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
)

// connectAllCentrifuge connects a client of each kind and transport through r, and subscribes them
// all to key.
func connectAllCentrifuge(t *testing.T, r *testkit.SwitchProxy, key string) (all []*testkit.CentrifugeClient) {
	t.Helper()
	for _, kind := range testkit.CentrifugeSDKs() {
		all = append(all, kind.Connect(t, testkit.CentrifugeRequest{URL: r.Addr()}))
	}
	for _, fallback := range []string{"http_stream", "sse"} {
		c := testkit.CentrifugeSDKNamed("js-json").Connect(t, testkit.CentrifugeRequest{URL: r.Addr(), Transports: []string{fallback}})
		c.Name += " over " + fallback
		all = append(all, c)
	}
	for _, c := range all {
		c.Subscribe(key)
	}
	return all
}

// Connections are cut repeatedly during pushes. Each client must receive each message once and in
// order.
func TestCentrifugeResumesAfterDisconnects(t *testing.T) {
	forEachCentrifugeServer(t, "", func(t *testing.T, s *testkit.CentrifugeServer) {
		r := testkit.NewSwitchProxy(t, s.Addr)
		clients := connectAllCentrifuge(t, r, "cuts")
		var want []string
		var cuts sync.WaitGroup
		for range 8 {
			before := map[*testkit.CentrifugeClient]int{}
			for _, c := range clients {
				before[c] = len(c.EventsOf("subscribed", "cuts"))
			}
			for i := range 15 {
				if i == 5 {
					cuts.Go(r.Cut) // Pushes continue meanwhile.
				}
				data := fmt.Sprintf(`{"n":%d}`, len(want))
				s.PushAll(t, "cuts", data)
				want = append(want, data)
			}
			cuts.Wait()
			for _, c := range clients {
				c.AwaitSubscribed("cuts", before[c]+1)
			}
		}
		for _, c := range clients {
			c.ExpectMessages("cuts", want...)
		}
	})
}

// A client's connection stalls while more messages arrive than the server may buffer for it. The
// client must still receive all of them later.
func TestCentrifugeSlowReader(t *testing.T) {
	forEachCentrifugeServer(t, "", func(t *testing.T, s *testkit.CentrifugeServer) {
		r := testkit.NewSwitchProxy(t, s.Addr)
		clients := connectAllCentrifuge(t, r, "slow")
		var want []string
		for i := range 130 {
			want = append(want, fmt.Sprintf(`{"n":%d,"text":%q}`, i, strings.Repeat("x", 50_000)))
		}
		func() {
			r.Stall.Lock()
			defer r.Stall.Unlock()
			s.PushAll(t, "slow", want...)
		}()
		for _, c := range clients {
			c.ExpectMessages("slow", want...)
		}
	})
}

// A node is killed under load and restarted on the same data. Each client must receive each
// acknowledged message once and in order.
func TestCentrifugeResumesAfterKills(t *testing.T) {
	t.Parallel()
	flags := []string{"--max-stored-per-key", "100000"}
	n := testkit.StartNode(t, flags...)
	r := testkit.NewSwitchProxy(t, n.Public[0])
	clients := connectAllCentrifuge(t, r, "kills")
	l := testkit.NewLedger("kills")
	for range 3 {
		l.PublishAndKill(n, 4, 200)
		n = testkit.StartNodeIn(t, n.Dir, flags...)
		r.Target.Store(&n.Public[0])
	}
	end, err := n.TryPushID("kills", `"end"`, "3600")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		testkit.Eventually(t, c.Name+": the last message arrives", func() bool {
			got := c.EventsOf("publication", "kills")
			return len(got) > 0 && got[len(got)-1].Offset == end
		})
		got, last := map[int64]string{}, int64(0)
		for _, e := range c.EventsOf("publication", "kills") {
			if e.Offset <= last {
				t.Errorf("%s: the message %d arrived after %d", c.Name, e.Offset, last)
			}
			last, got[e.Offset] = e.Offset, e.Data
		}
		for id, payload := range l.Stored["kills"] {
			if got[id] != payload {
				t.Errorf("%s: the message %d arrived as %q, want %s", c.Name, id, got[id], payload)
			}
		}
	}
}
