package clients

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A gap notice covers only the messages that were lost before it was sent. If more messages are
// trimmed while the client is still catching up, the client is notified again.
func TestCentrifugeReportsSecondGap(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--max-stored-per-key", "60")
	// 60 messages of this size do not fit into the socket buffers.
	text := strings.Repeat("x", 200_000)
	n.PushLabeled("k", 61, text)
	c := testkit.ConnectWire(t, n, "{}")
	answer := c.Ask("subscribe", `{"channel":"k","recover":true}`).Subscribe
	if answer.Recovered {
		t.Fatal("the first gap is not reported")
	}
	later := n.PushLabeled("k", 70, text)

	position, missing := answer.Offset, len(later)
	for position != later[len(later)-1] {
		r := c.Next()
		if r.IsClosed {
			again := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k","recover":true,"offset":%d}`, position)
			if again.Subscribe.Recovered {
				t.Error("the second gap is not reported after the reconnect")
			}
			return
		}
		position = r.Push.Pub.Offset
		if position >= later[0] {
			missing--
		}
	}
	if missing > 0 {
		t.Errorf("%d messages that were pushed after the notice are missing without a notice", missing)
	}
}

// A stream reports that the rest of its backlog was deleted, even after an earlier gap notice.
func TestStreamReportsSecondGap(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--max-stored-per-key", "60")
	ids := n.PushLabeled("k", 62, strings.Repeat("x", 200_000))
	s := testkit.OpenStream(t, n.Public[0], fmt.Sprint("/v1/sub/k?after=", ids[0]))
	if m := s.Next(); !m.Gap {
		t.Fatalf("the stream begins with the message %s, want a gap notice", m.ID)
	}
	if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages"), ""); a.Status != 200 {
		t.Fatalf("deleting the messages: %d %s", a.Status, a.Body)
	}
	for received := 0; received < 60 && !s.Next().Gap; received++ {
		// Read until the gap notice or the end of the backlog. If the stream falls silent before
		// that, Next fails the test.
		continue
	}
}

// A client that subscribes to a key without messages still gets a position. When it resumes from
// that position, the node can detect lost messages.
func TestCentrifugeEmptyKeyHasPosition(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--max-stored-per-key", "2")
	position := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k"}`).Subscribe.Offset
	if position == 0 {
		t.Error("the position in an empty key is 0")
	}
	resume := func(n *testkit.Node, offset int64) testkit.WireReply {
		const hasState = 2
		return testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k","recover":true,"offset":%d,"flag":%d}`, offset, hasState)
	}
	for _, offset := range []int64{0, position} {
		if r := resume(n, offset); !r.Subscribe.Recovered || r.Subscribe.Offset == 0 {
			t.Errorf("resuming the empty key at %d: %+v, want it recovered with a position", offset, r)
		}
	}
	n.PushBatch("k", 3)
	for _, offset := range []int64{0, position} {
		if r := resume(n, offset); r.Error.Code != 112 {
			t.Errorf("resuming at %d after a message was trimmed: %+v, want the error 112", offset, r)
		}
	}
	if r := resume(n.Restart("--store=memory"), position); r.Error.Code != 112 {
		t.Errorf("resuming after the store lost the key: %+v, want the error 112", r)
	}
}

// A client that resumes at a position in the future gets a gap notice, and then gets every new
// message.
func TestCentrifugePositionInTheFutureIsReplaced(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	c := testkit.ConnectWire(t, n, "{}")
	answer := c.Ask("subscribe", `{"channel":"k","recover":true,"offset":%d}`, int64(1)<<55).Subscribe
	id, err := n.TryPushID("k", "1", "60")
	if err != nil || answer.Recovered || answer.Offset == 0 || answer.Offset >= id {
		t.Errorf("the answer is %+v, want a gap and a position below the next message %d (%v)", answer, id, err)
	}
	c.ExpectPush("k", "1")
}

// Missed messages that do not fit into the reply to subscribe follow it after a pause.
func TestCentrifugeLongBacklogFollowsTheReply(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	ids := n.PushLabeled("k", 30, strings.Repeat("<", 10_000))
	c := testkit.ConnectWire(t, n, "{}")
	asked := time.Now()
	answer := c.Ask("subscribe", `{"channel":"k","recover":true,"offset":%d}`, ids[0]).Subscribe
	got := answer.Publications
	if !answer.Recovered || answer.Offset != ids[0] || len(got) > 0 {
		t.Fatalf("the answer has the position %d and %d messages, want %d and none", answer.Offset, len(got), ids[0])
	}
	got = append(got, *c.Next().Push.Pub)
	if waited := time.Since(asked); waited < 100*time.Millisecond {
		t.Errorf("the first push arrived after %v, want it delayed after the reply", waited)
	}
	for len(got) < len(ids)-1 {
		got = append(got, *c.Next().Push.Pub)
	}
	for i, pub := range got {
		if want := fmt.Sprintf(`"%d <<<`, i+1); pub.Offset != ids[i+1] || !strings.HasPrefix(string(pub.Data), want) {
			t.Fatalf("message %d is %.20s with the ID %d, want %s with %d", i+1, pub.Data, pub.Offset, want, ids[i+1])
		}
	}
	n.Push("k", "1", "")
	c.ExpectPush("k", "1")
}

// SDKs subscribe again to all their keys in one frame. The engine "net" is then still writing one
// reply when the next is ready, which must not keep the missed messages out of that reply.
func TestCentrifugePipelinedRepliesHaveMissedMessages(t *testing.T) {
	testkit.ForEachEngine(t, []string{"--store=memory"}, func(t *testing.T, n *testkit.Node) {
		c, frame := testkit.ConnectWire(t, n, "{}"), ""
		const keys = 10
		for i := range keys {
			n.Push(fmt.Sprint("k", i), "1", "")
			frame += c.Command("unsubscribe", `{"channel":"other"}`)
			frame += c.Command("subscribe", `{"channel":"k%d","recover":true}`, i)
		}
		c.Send(frame)
		for recovered := 0; recovered < keys; {
			r := c.Next().Subscribe
			if !r.Recovered {
				continue // This is the reply to unsubscribe.
			}
			if len(r.Publications) != 1 {
				t.Fatalf("reply %d has %d messages, want 1", recovered, len(r.Publications))
			}
			recovered++
		}
	})
}

// A reply that carries missed messages stays below 1 MiB, even if JSON escaping turns each payload
// byte into six bytes.
func TestCentrifugeRepliesFitIntoOneMiB(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory")
	c, frame := testkit.ConnectWire(t, n, "{}"), ""
	const keys = 20
	for i := range keys {
		n.Push(fmt.Sprint("k", i), strings.Repeat("\x01", 50_000), "")
		frame += c.Command("subscribe", `{"channel":"k%d","recover":true}`, i)
	}
	c.Send(frame)
	for received := 0; received < keys; {
		r := c.Next()
		received += len(r.Subscribe.Publications)
		if r.Push.Pub != nil {
			received++
		} else if !r.Subscribe.Recovered {
			t.Fatalf("after %d messages: got %+v, want a message or a recovered subscription", received, r)
		}
	}
}

// The reply to a history command either has all requested messages or is an error.
func TestCentrifugeHistoryIsNeverCutShort(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNode(t, "--store=memory", "--max-stored-per-key", "2000")
	n.PushLabeled("large", 30, strings.Repeat("x", 40_000))
	n.PushBatch("many", 1000)
	n.PushBatch("many", 500)
	c := testkit.ConnectWire(t, n, "{}")
	for _, tt := range []struct {
		request        string
		messages, code int
	}{
		{`{"channel":"large","limit":20}`, 20, 0},
		{`{"channel":"large","limit":20,"reverse":true}`, 20, 0},
		{`{"channel":"large","limit":30}`, 0, 106},
		{`{"channel":"large","limit":-1}`, 0, 106},
		{`{"channel":"many","limit":-1}`, 1500, 0},
		{`{"channel":"many","limit":1200,"reverse":true}`, 1200, 0},
		{`{"channel":"many","limit":5,"since":{"offset":7,"epoch":"other"}}`, 0, 112},
		{`{"channel":"","limit":5}`, 0, 107},
	} {
		if r := c.Ask("history", "%s", tt.request); len(r.History.Publications) != tt.messages || r.Error.Code != tt.code {
			t.Errorf("%s: %d messages and the error %d, want %d and %d", tt.request, len(r.History.Publications), r.Error.Code, tt.messages, tt.code)
		}
	}
}

// A position that a client gets right after the cluster has started is valid: resuming from that
// position does not cause a gap notice.
func TestNewClusterReportsNoFalseGap(t *testing.T) {
	t.Parallel()
	n := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 1}).Members[0].Node
	s := testkit.OpenStream(t, n.Public[0], "/v1/sub/k")
	position := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"empty"}`).Subscribe.Offset
	n.Push("k", "1", "")
	s.Expect("k", "1")
	if r := testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"empty","recover":true,"offset":%d}`, position); !r.Subscribe.Recovered {
		t.Errorf("resuming an empty key: %+v, want it recovered", r)
	}
}
