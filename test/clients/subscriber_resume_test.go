package clients

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// resumeProtocols lists the ways to resume after a message ID.
var resumeProtocols = []struct {
	name   string
	resume func(n *testkit.Node, key string, id int64) testkit.Resumer
}{
	{"RESP", func(n *testkit.Node, key string, id int64) testkit.Resumer {
		return n.Subscribe(key, "", "1", strconv.FormatInt(id, 10))
	}},
	{"RESP, old form", func(n *testkit.Node, key string, id int64) testkit.Resumer {
		return n.Subscribe(key, "", "", strconv.FormatInt(id, 10))
	}},
	{"WebSocket", func(n *testkit.Node, key string, id int64) testkit.Resumer {
		return n.SubscribeWS(key, fmt.Sprintf("&ver=1&mid=%d", id))
	}},
}

// forEachResumeProtocol runs test with every way to resume.
func forEachResumeProtocol(t *testing.T, n *testkit.Node, test func(t *testing.T, n *testkit.Node, resume func(key string, id int64) testkit.Resumer)) {
	t.Helper()
	for _, d := range resumeProtocols {
		t.Run(d.name, func(t *testing.T) {
			n := n.WithT(t)
			test(t, n, func(key string, id int64) testkit.Resumer { return d.resume(n, key, id) })
		})
	}
}

func TestResumeDeliversMessagesAfterID(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		ids := n.PushNumbered("k", 20, "?expire=60")
		forEachResumeProtocol(t, n, func(t *testing.T, n *testkit.Node, resume func(string, int64) testkit.Resumer) {
			testkit.ExpectResumed(t, resume("k", 0), 0, ids...)
			testkit.ExpectResumed(t, resume("k", ids[9]), ids[9], ids[10:]...)
			between := resume("k", ids[9]+1) // No message has this ID.
			testkit.ExpectResumed(t, between, ids[9], ids[10:]...)
			testkit.ExpectNoPending(t, n, between, "k")
			testkit.ExpectNoPending(t, n, resume("k", ids[19]), "k")
			testkit.ExpectNoPending(t, n, resume("never pushed to", 0), "never%20pushed%20to")
		})
	})
}

// If the subscribe command has no message ID, the node sends no stored messages, and new messages
// have no "prev" field.
func TestSubscribeWithoutIDSkipsBacklog(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		n.PushNumbered("k", 3, "?expire=60")
		for _, r := range []testkit.Resumer{n.Subscribe("k"), n.Subscribe("k", "", "1", ""), n.SubscribeWS("k", "&ver=1"), n.SubscribeWS("k", "&mid=")} {
			n.Push("k", `"live"`, "?expire=0")
			if m := r.Next(); !strings.Contains(string(m.Msg), "live") || m.Prev != nil {
				t.Errorf("got %s with prev %v, want only what was pushed since, without prev", m.Msg, m.Prev)
			}
		}
	})
}

// A resuming client does not receive earlier unstored messages, and gets no gap notice for them.
// The "prev" field of a message always names the previous stored message.
func TestResumeSkipsUnstoredMessages(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		first := n.PushNumbered("k", 1, "?expire=60")[0]
		live := n.PushNumbered("k", 1, "?expire=0")[0]
		second := n.PushNumbered("k", 1, "?expire=60")[0]
		if !slices.IsSorted([]int64{first, live, second}) {
			t.Fatalf("IDs %d, %d, %d do not increase", first, live, second)
		}
		forEachResumeProtocol(t, n, func(t *testing.T, n *testkit.Node, resume func(string, int64) testkit.Resumer) {
			testkit.ExpectResumed(t, resume("k", 0), 0, first, second)
			testkit.ExpectResumed(t, resume("k", live), first, second)
			r := resume("k", second)
			n.Push("k", "1", "?expire=0")
			n.Push("k", "2", "?expire=0")
			for range 2 {
				if m := r.Next(); *m.Prev != second {
					t.Errorf("a live message has prev %d, want the last stored one, %d", *m.Prev, second)
				}
			}
		})
	})
}

// Messages that are pushed during a catch-up arrive after the backlog, without gaps or duplicates.
func TestResumeWhilePushing(t *testing.T) {
	const before, during = 60, 60
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		forEachResumeProtocol(t, n, func(t *testing.T, n *testkit.Node, resume func(string, int64) testkit.Resumer) {
			key := strings.NewReplacer("/", "-", ",", "").Replace(t.Name())
			payload := strings.Repeat("x", 4000) // This makes the backlog span several pages.
			for i := range before {
				n.Push(key, fmt.Sprintf(`"%d %s"`, i, payload), "?expire=60")
			}
			done := make(chan error, 1)
			go func() {
				for i := range during {
					if err := n.TryPush(key, fmt.Sprintf(`"%d %s"`, before+i, payload), "?expire=60"); err != nil {
						done <- err
						return
					}
				}
				done <- nil
			}()
			r := resume(key, 0)
			prev := int64(0)
			for i := range before + during {
				m := r.Next()
				if got := strings.Trim(string(m.Msg), `\"`); !strings.HasPrefix(got, fmt.Sprint(i, " ")) || *m.Prev != prev {
					t.Fatalf("message %d is %.10s… with prev %d, want prev %d", i, got, *m.Prev, prev)
				}
				prev = m.ID
			}
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		})
	})
}

func TestResumeReportsTrimmedMessages(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--max-stored-per-key", "5"}, func(t *testing.T, n *testkit.Node) {
		ids := n.PushNumbered("k", 12, "?expire=60")
		kept := ids[7:]
		gap := fmt.Sprintf("+g %d\r\n", kept[0])
		forEachResumeProtocol(t, n, func(t *testing.T, _ *testkit.Node, resume func(string, int64) testkit.Resumer) {
			for _, after := range []int64{0, ids[0], ids[5]} {
				r := resume("k", after)
				r.ExpectText(gap)
				testkit.ExpectResumed(t, r, ids[6], kept...)
			}
			// This client already has all trimmed messages, so it gets no gap notice.
			testkit.ExpectResumed(t, resume("k", ids[6]), ids[6], kept...)
			testkit.ExpectResumed(t, resume("k", ids[8]), ids[8], ids[9:]...)
		})
	})
}

func TestResumeReportsExpiredMessages(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		ids := append(n.PushNumbered("part", 2, "?expire=1"), n.PushNumbered("part", 2, "?expire=600")...)
		all := n.PushNumbered("all", 3, "?expire=1")
		for _, key := range []string{"part", "all"} {
			testkit.Eventually(t, "the messages of "+key+" expire", func() bool {
				stored := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key+"/messages"), "").Body
				// Two messages of the key "part" must remain, and none of the key "all". The
				// expression 2*len(key)%6 yields these numbers.
				return strings.Count(stored, `"id"`) == 2*len(key)%6
			})
		}
		forEachResumeProtocol(t, n, func(t *testing.T, n *testkit.Node, resume func(string, int64) testkit.Resumer) {
			r := resume("part", ids[0])
			r.ExpectText(fmt.Sprintf("+g %d\r\n", ids[2]))
			testkit.ExpectResumed(t, r, ids[1], ids[2:]...)
			expectOnlyGap(t, n, resume("all", 0), "all", all[2])
			expectOnlyGap(t, n, resume("all", all[1]), "all", all[2])
			testkit.ExpectNoPending(t, n, resume("all", all[2]), "all")
		})
	})
}

func TestResumeReportsDeletedMessages(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		ids := n.PushNumbered("part", 4, "?expire=60")
		n.DeleteMessages("part", ids[0], ids[1])
		newest := n.PushNumbered("newest", 2, "?expire=60")
		n.DeleteMessages("newest", newest[1])
		all := n.PushNumbered("all", 3, "?expire=60")
		n.DeleteMessages("all")
		forEachResumeProtocol(t, n, func(t *testing.T, n *testkit.Node, resume func(string, int64) testkit.Resumer) {
			r := resume("part", 0)
			r.ExpectText(fmt.Sprintf("+g %d\r\n", ids[2]))
			testkit.ExpectResumed(t, r, ids[1], ids[2:]...)
			testkit.ExpectResumed(t, resume("part", ids[1]), ids[1], ids[2:]...)

			r = resume("newest", 0)
			testkit.ExpectResumed(t, r, 0, newest[0])
			expectOnlyGap(t, n, r, "newest", newest[1])
			expectOnlyGap(t, n, resume("newest", newest[0]), "newest", newest[1])

			expectOnlyGap(t, n, resume("all", 0), "all", all[2])
			expectOnlyGap(t, n, resume("all", all[0]), "all", all[2])
			testkit.ExpectNoPending(t, n, resume("all", all[2]), "all")
		})
	})
}

// expectOnlyGap expects a gap notice that ends at the given ID, followed by no stored messages.
func expectOnlyGap(t *testing.T, n *testkit.Node, r testkit.Resumer, key string, last int64) {
	t.Helper()
	r.ExpectText(fmt.Sprintf("+g %d\r\n", last))
	testkit.ExpectNoPending(t, n, r, key)
}

// A client resumes after an ID that lies in the future, so this node cannot have assigned it. The
// node cannot tell which messages the client has missed, so it sends a gap notice.
func TestResumeAfterFutureIDReportsGap(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		last := n.PushNumbered("k", 2, "?expire=60")[1]
		forEachResumeProtocol(t, n, func(t *testing.T, n *testkit.Node, resume func(string, int64) testkit.Resumer) {
			r := resume("k", 1<<62)
			r.ExpectText(fmt.Sprintf("+g %d\r\n", last))
			testkit.ExpectNoPending(t, n, r, "k")
		})
	})
}

// A client that resumes after a restart receives the messages that it missed, however the node
// ended, because the store is on disk.
func TestResumeAfterRestart(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testkit.Node){
		"kill -9": (*testkit.Node).Kill,
		"SIGTERM": func(n *testkit.Node) {
			if err := n.Stop(); err != nil {
				n.T.Errorf("ended with %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := testkit.StartNode(t)
			ids := n.PushNumbered("k", 10, "?expire=60")
			end(n)
			expectResumeAfterRestart(t, testkit.StartNodeIn(t, n.Dir), ids)
		})
	}
}

func expectResumeAfterRestart(t *testing.T, n *testkit.Node, ids []int64) {
	for _, d := range resumeProtocols {
		testkit.ExpectResumed(t, d.resume(n, "k", ids[2]), ids[2], ids[3:]...)
	}
	n.Push("k", "1", "?expire=0")
	r := n.Subscribe("k", "", "1", strconv.FormatInt(ids[9], 10))
	n.Push("k", "2", "?expire=60")
	if m := r.Next(); m.ID <= ids[9] || *m.Prev != ids[9] {
		t.Errorf("after the restart a message has ID %d and prev %d, want a higher ID and prev %d", m.ID, *m.Prev, ids[9])
	}
}
