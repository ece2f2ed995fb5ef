//go:build linux

package main

import (
	"cmp"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A variant that did more or less than its column says would make the comparison unfair.
func TestVariantsDoOnlyTheirWork(t *testing.T) {
	t.Parallel()
	binary := need(t, cmp.Or(os.Getenv("TEST_BUILT_BINARY"), "../../bin/gopush"))
	for name, w := range works {
		if !strings.HasPrefix(name, "gopush") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, s := startComparison(t, binary, name)
			c.broadcast(c.news)(s, 0, len(s.subscribers))
			if w.hasReceipts {
				c.await("a receipt", func() bool { return countReceipts(c, s) > 0 })
			}

			stored, err := c.request("GET", "http://"+s.node.admin+"/v1/keys/"+c.news+"/messages", "")
			if !c.check(err) {
				t.Fatal(c.err())
			}
			_, err = os.Stat(c.dir + "/" + s.node.name + "/LOCK")
			isStored, isOnDisk := strings.Contains(stored, "teapot"), err == nil
			if !isStored || isOnDisk != (w.storage == onDisk) {
				t.Errorf("the message is stored: %v, on disk: %v; want %q", isStored, isOnDisk, w.storage)
			}
			if hasInboxes := strings.Contains(c.readFile(s.node.settings), "\ninbox "); hasInboxes != w.hasReceipts {
				t.Errorf("the node has inboxes: %v, want %v", hasInboxes, w.hasReceipts)
			}
		})
	}
}

func countReceipts(c *comparison, s *subject) int64 {
	return numberAfter(c.getOpsOf(s.node, "/metrics"), "\ngopush_receipts_confirmed_total")
}

func TestMosquittoWithQoS1KeepsMessagesForOfflineClients(t *testing.T) {
	t.Parallel()
	binary := need(t, cmp.Or(os.Getenv("TEST_BUILT_BINARY"), "../../bin/gopush"))
	if _, err := exec.LookPath("mosquitto"); err != nil {
		t.Skip(`run "make peers-deps" first:`, err)
	}
	c, s := startComparison(t, binary, "mosquitto")
	client := s.subscribers[0]
	client.leave()
	c.check(s.publish(client.keys[0]))
	c.check(s.connect(client))
	client.awaitMessage()
	if err := c.err(); err != nil {
		t.Fatal(err)
	}
}

// startComparison starts one server with a few clients.
func startComparison(t *testing.T, binary, server string) (*comparison, *subject) {
	t.Helper()
	r, err := startRig(t.Context(), binary, "pebble", options{inFlight: 2, rows: new(regexp.Regexp)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.close)

	r.prefix = "user"
	c, s := &comparison{rig: r, news: "news:all", live: livePrefix + "all"}, r.startSubject(server)
	c.addClients(s, 3)
	if err := r.err(); err != nil {
		t.Fatal(err)
	}
	return c, s
}

func TestTableSaysWhatEachServerDoes(t *testing.T) {
	t.Parallel()
	node, peer := &subject{work: works["gopush"]}, &subject{work: works["nchan"]}
	c := &comparison{
		subjects: []*subject{node, peer},
		resident: result{label: "Memory", showsHighest: true, values: map[*subject][]float64{node: {70, 90, 80}, peer: {8.25}}},
		results:  []result{{label: "Reconnect", values: map[*subject][]float64{node: {2100, 999.6, 1050}}}},
	}

	lines := strings.Split(c.formatTable(), "\n")
	for _, want := range []string{
		"| Work or cost | gopush | Nchan |",
		"| Keeps a message for offline clients | on disk | in memory |",
		"| Records that a client has received it | yes | no |",
		"| Memory | 90 | 8.2 |",
		"| Reconnect | 1,050 | not measured |",
	} {
		if !slices.Contains(lines, want) {
			t.Errorf("the table lacks the line %q:\n%s", want, strings.Join(lines, "\n"))
		}
	}
}

func TestIdleCostIsSubtracted(t *testing.T) {
	t.Parallel()
	m := meter{cpuAtStart: time.Second, idleShare: 0.25}
	synctest.Test(t, func(t *testing.T) {
		m.began = time.Now().Add(-8 * time.Second)
		if got := m.costUntil(6 * time.Second); got != 3*time.Second {
			t.Errorf("5s of CPU time in 8s, with a quarter of a core when idle, cost %v, want 3s", got)
		}
	})
}

func TestSavedRowsHaveTheFiguresOfTheTable(t *testing.T) {
	t.Parallel()
	node, peer := &subject{name: "gopush"}, &subject{name: "nchan"}
	rounds := map[*subject][]float64{node: {70, 90, 80}}
	rows := savedRows([]*subject{node, peer}, []result{{name: "memory", showsHighest: true, values: rounds}, {name: "reconnect", values: rounds}})

	for name, want := range map[string]float64{"memory": 90, "reconnect": 80} {
		if got := rows[name].Figures; len(got) != 1 || got["gopush"] != want {
			t.Errorf("%s has the figures %v, want only %v for gopush", name, got, want)
		}
	}
}
