package test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// resumer is a RESP or WebSocket subscriber that subscribed with a message ID.
type resumer interface {
	expectText(string)
	next() subscriberMessage
}

func (p *rawConn) expectText(want string) {
	p.t.Helper()
	p.expect(want)
}

// resumeProtocols lists the ways to resume after a message ID.
var resumeProtocols = []struct {
	name   string
	resume func(n *node, key string, id int64) resumer
}{
	{"RESP", func(n *node, key string, id int64) resumer {
		return n.subscribe(key, "", "1", strconv.FormatInt(id, 10))
	}},
	{"RESP, old form", func(n *node, key string, id int64) resumer {
		return n.subscribe(key, "", "", strconv.FormatInt(id, 10))
	}},
	{"WebSocket", func(n *node, key string, id int64) resumer {
		return n.subscribeWS(key, fmt.Sprintf("&ver=1&mid=%d", id))
	}},
}

// forEachResumeProtocol runs test with every way to resume.
func forEachResumeProtocol(t *testing.T, n *node, test func(t *testing.T, n *node, resume func(key string, id int64) resumer)) {
	t.Helper()
	for _, d := range resumeProtocols {
		t.Run(d.name, func(t *testing.T) {
			n := n.withT(t)
			test(t, n, func(key string, id int64) resumer { return d.resume(n, key, id) })
		})
	}
}

// pushNumbered pushes count messages and returns their IDs as a subscriber receives them.
func (n *node) pushNumbered(key string, count int, query string) (ids []int64) {
	n.t.Helper()
	p := n.subscribe(key, "", "1")
	defer p.Close()
	for i := range count {
		n.push(key, strconv.Itoa(i), query)
		ids = append(ids, p.next().ID)
	}
	return ids
}

// expectResumed checks that the next messages have the IDs mids. The field prev must be the
// argument prev in the first message, and the preceding ID in each later one.
func expectResumed(t *testing.T, r resumer, prev int64, ids ...int64) {
	t.Helper()
	for i, id := range ids {
		m := r.next()
		if m.Prev == nil || m.ID != id || *m.Prev != prev {
			t.Fatalf("message %d has mid %d and prev %v, want mid %d and prev %d", i, m.ID, m.Prev, id, prev)
		}
		prev = id
	}
}

// expectNoPending checks that r has no pending messages. It pushes a marker, which must be the next
// message that r receives.
func expectNoPending(t *testing.T, n *node, r resumer, key string) {
	t.Helper()
	n.push(key, `"end"`, "?expire=0")
	if m := r.next(); !strings.Contains(string(m.Msg), "end") {
		t.Fatalf("got %s with mid %d, want nothing before the end", m.Msg, m.ID)
	}
}

func TestResumeDeliversMessagesAfterID(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		ids := n.pushNumbered("k", 20, "?expire=60")
		forEachResumeProtocol(t, n, func(t *testing.T, n *node, resume func(string, int64) resumer) {
			expectResumed(t, resume("k", 0), 0, ids...)
			expectResumed(t, resume("k", ids[9]), ids[9], ids[10:]...)
			between := resume("k", ids[9]+1) // No message has this ID.
			expectResumed(t, between, ids[9], ids[10:]...)
			expectNoPending(t, n, between, "k")
			expectNoPending(t, n, resume("k", ids[19]), "k")
			expectNoPending(t, n, resume("never pushed to", 0), "never%20pushed%20to")
		})
	})
}

// Without MID, the node sends no stored messages, and messages have no field prev.
func TestSubscribeWithoutIDSkipsBacklog(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		n.pushNumbered("k", 3, "?expire=60")
		for _, r := range []resumer{n.subscribe("k"), n.subscribe("k", "", "1", ""), n.subscribeWS("k", "&ver=1"), n.subscribeWS("k", "&mid=")} {
			n.push("k", `"live"`, "?expire=0")
			if m := r.next(); !strings.Contains(string(m.Msg), "live") || m.Prev != nil {
				t.Errorf("got %s with prev %v, want only what was pushed since, without prev", m.Msg, m.Prev)
			}
		}
	})
}

// Unstored messages are not resumed, do not count as a gap, and do not break the chain of prev.
func TestResumeSkipsUnstoredMessages(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		first := n.pushNumbered("k", 1, "?expire=60")[0]
		live := n.pushNumbered("k", 1, "?expire=0")[0]
		second := n.pushNumbered("k", 1, "?expire=60")[0]
		if !slices.IsSorted([]int64{first, live, second}) {
			t.Fatalf("mids %d, %d, %d do not increase", first, live, second)
		}
		forEachResumeProtocol(t, n, func(t *testing.T, n *node, resume func(string, int64) resumer) {
			expectResumed(t, resume("k", 0), 0, first, second)
			expectResumed(t, resume("k", live), first, second)
			r := resume("k", second)
			n.push("k", "1", "?expire=0")
			n.push("k", "2", "?expire=0")
			for range 2 {
				if m := r.next(); *m.Prev != second {
					t.Errorf("a live message has prev %d, want the last stored one, %d", *m.Prev, second)
				}
			}
		})
	})
}

// Messages that are pushed during a catch-up arrive after the backlog, without gaps or duplicates.
func TestResumeWhilePushing(t *testing.T) {
	const before, during = 60, 60
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		forEachResumeProtocol(t, n, func(t *testing.T, n *node, resume func(string, int64) resumer) {
			key := strings.NewReplacer("/", "-", ",", "").Replace(t.Name())
			payload := strings.Repeat("x", 4000) // This makes the backlog span several pages.
			for i := range before {
				n.push(key, fmt.Sprintf(`"%d %s"`, i, payload), "?expire=60")
			}
			done := make(chan error, 1)
			go func() {
				for i := range during {
					if err := n.tryPush(key, fmt.Sprintf(`"%d %s"`, before+i, payload), "?expire=60"); err != nil {
						done <- err
						return
					}
				}
				done <- nil
			}()
			r := resume(key, 0)
			prev := int64(0)
			for i := range before + during {
				m := r.next()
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
	forEachEngine(t, []string{"--max-stored-per-key", "5"}, func(t *testing.T, n *node) {
		ids := n.pushNumbered("k", 12, "?expire=60")
		kept := ids[7:]
		gap := fmt.Sprintf("+g %d\r\n", kept[0])
		forEachResumeProtocol(t, n, func(t *testing.T, _ *node, resume func(string, int64) resumer) {
			for _, after := range []int64{0, ids[0], ids[5]} {
				r := resume("k", after)
				r.expectText(gap)
				expectResumed(t, r, ids[6], kept...)
			}
			// This client already has all trimmed messages, so it gets no gap notice.
			expectResumed(t, resume("k", ids[6]), ids[6], kept...)
			expectResumed(t, resume("k", ids[8]), ids[8], ids[9:]...)
		})
	})
}

func TestResumeReportsExpiredMessages(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		ids := append(n.pushNumbered("part", 2, "?expire=1"), n.pushNumbered("part", 2, "?expire=600")...)
		all := n.pushNumbered("all", 3, "?expire=1")
		for _, key := range []string{"part", "all"} {
			eventually(t, "the messages of "+key+" expire", func() bool {
				stored := doHTTP(t, "GET", n.adminURL("/v1/keys/"+key+"/messages"), "").body
				// 2 for the key "part", 0 for the key "all"
				return strings.Count(stored, `"id"`) == 2*len(key)%6
			})
		}
		forEachResumeProtocol(t, n, func(t *testing.T, n *node, resume func(string, int64) resumer) {
			r := resume("part", ids[0])
			r.expectText(fmt.Sprintf("+g %d\r\n", ids[2]))
			expectResumed(t, r, ids[1], ids[2:]...)
			expectOnlyGap(t, n, resume("all", 0), "all", all[2])
			expectOnlyGap(t, n, resume("all", all[1]), "all", all[2])
			expectNoPending(t, n, resume("all", all[2]), "all")
		})
	})
}

func TestResumeReportsDeletedMessages(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		ids := n.pushNumbered("part", 4, "?expire=60")
		n.deleteMessages("part", ids[0], ids[1])
		newest := n.pushNumbered("newest", 2, "?expire=60")
		n.deleteMessages("newest", newest[1])
		all := n.pushNumbered("all", 3, "?expire=60")
		n.deleteMessages("all")
		forEachResumeProtocol(t, n, func(t *testing.T, n *node, resume func(string, int64) resumer) {
			r := resume("part", 0)
			r.expectText(fmt.Sprintf("+g %d\r\n", ids[2]))
			expectResumed(t, r, ids[1], ids[2:]...)
			expectResumed(t, resume("part", ids[1]), ids[1], ids[2:]...)

			r = resume("newest", 0)
			r.expectText(fmt.Sprintf("+g %d\r\n", newest[0]))
			expectResumed(t, r, 0, newest[0])
			expectOnlyGap(t, n, resume("newest", newest[0]), "newest", newest[1])

			expectOnlyGap(t, n, resume("all", 0), "all", all[2])
			expectOnlyGap(t, n, resume("all", all[0]), "all", all[2])
			expectNoPending(t, n, resume("all", all[2]), "all")
		})
	})
}

// deleteMessages deletes the given stored messages of key, or all of them if no ID is given.
func (n *node) deleteMessages(key string, ids ...int64) {
	n.t.Helper()
	query, sep := "", "?"
	for _, id := range ids {
		query += fmt.Sprintf("%sid=%d", sep, id)
		sep = "&"
	}
	if a := doHTTP(n.t, "DELETE", n.adminURL("/v1/keys/"+key+"/messages"+query), ""); a.status != 200 {
		n.t.Fatalf("delete %v of %s: %d %s", ids, key, a.status, a.body)
	}
}

// expectOnlyGap expects a gap notice up to the ID last, followed by no stored messages.
func expectOnlyGap(t *testing.T, n *node, r resumer, key string, last int64) {
	t.Helper()
	r.expectText(fmt.Sprintf("+g %d\r\n", last))
	expectNoPending(t, n, r, key)
}

// An ID in the future cannot come from this node. The client may have missed any message, so it
// gets a gap notice.
func TestResumeAfterFutureIDReportsGap(t *testing.T) {
	forEachEngine(t, nil, func(t *testing.T, n *node) {
		last := n.pushNumbered("k", 2, "?expire=60")[1]
		forEachResumeProtocol(t, n, func(t *testing.T, n *node, resume func(string, int64) resumer) {
			r := resume("k", 1<<62)
			r.expectText(fmt.Sprintf("+g %d\r\n", last))
			expectNoPending(t, n, r, "k")
		})
	})
}

// A client that resumes after a restart receives the messages that it missed, however the node
// ended, because the store is on disk.
func TestResumeAfterRestart(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*node){
		"kill -9": (*node).kill,
		"SIGTERM": func(n *node) {
			if err := n.stop(); err != nil {
				n.t.Errorf("ended with %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t)
			ids := n.pushNumbered("k", 10, "?expire=60")
			end(n)
			expectResumeAfterRestart(t, startNodeIn(t, n.dir), ids)
		})
	}
}

func expectResumeAfterRestart(t *testing.T, n *node, ids []int64) {
	for _, d := range resumeProtocols {
		expectResumed(t, d.resume(n, "k", ids[2]), ids[2], ids[3:]...)
	}
	n.push("k", "1", "?expire=0")
	r := n.subscribe("k", "", "1", strconv.FormatInt(ids[9], 10))
	n.push("k", "2", "?expire=60")
	if m := r.next(); m.ID <= ids[9] || *m.Prev != ids[9] {
		t.Errorf("after the restart a message has mid %d and prev %d, want a higher mid and prev %d", m.ID, *m.Prev, ids[9])
	}
}
