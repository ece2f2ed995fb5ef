package postgres

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// Two nodes share the database through PgBouncer. Each test writes on one and reads on the other.
func TestFeaturesAcrossNodes(t *testing.T) {
	t.Parallel()
	db := server.SharedPostgres(t)
	c := startCluster(t, db, 2, "--postgres.url", server.StartPgBouncer(t, db).URL(),
		"--namespace", `{"prefix":"room:","subscribe":"everybody","presence":"everybody"}`)
	for name, test := range map[string]func(t *testing.T, a, b *testkit.Node){
		"resume":   testResumeOnEveryProtocol,
		"groups":   testConsumersShareStream,
		"presence": testPresence,
		"status":   testStatusNamesPostgres,
	} {
		t.Run(name, func(t *testing.T) { test(t, c.Members[0].WithT(t), c.Members[1].WithT(t)) })
	}
}

func testResumeOnEveryProtocol(t *testing.T, a, b *testkit.Node) {
	ids := a.PushNumbered("k", 3, "")
	first := message.FormatID(ids[0])
	resp, ws := b.Subscribe("k", "", "1", fmt.Sprint(ids[0])), b.SubscribeWS("k", fmt.Sprintf("&ver=1&mid=%d", ids[0]))
	lines := testkit.OpenStream(t, b.Public[0], "/v1/sub/k?after="+first)
	events := testkit.OpenStream(t, b.Public[0], "/v1/sub/k", "Accept", "text/event-stream", "Last-Event-ID", first)
	events.ReadStart()
	centrifuge := testkit.ConnectWire(t, b, "{}")
	reply := centrifuge.Ask("subscribe", `{"channel":"k","recover":true,"offset":%d}`, ids[0]).Subscribe
	if !reply.Recovered || len(reply.Publications) != 2 || reply.Publications[1].Offset != ids[2] {
		t.Errorf("a Centrifuge client has recovered %+v, want the messages %v", reply, ids[1:])
	}

	live, err := a.TryPushID("k", `"live"`, "60")
	if err != nil {
		t.Fatal(err)
	}
	ids = append(ids, live)
	centrifuge.ExpectPush("k", `"live"`)
	testkit.ExpectResumed(t, resp, ids[0], ids[1:]...)
	testkit.ExpectResumed(t, ws, ids[0], ids[1:]...)
	for _, id := range ids[1:] {
		want := message.FormatID(id)
		if got := lines.Next().ID; got != want {
			t.Fatalf("the HTTP stream has the message %s, want %s", got, want)
		}
		events.ExpectLine("id: " + want)
		events.Next()
	}
}

// Each message goes to one of the blocked consumers, which are connected to different nodes.
func testConsumersShareStream(t *testing.T, a, b *testkit.Node) {
	const count = 40
	ctx, producer := testkit.TimeoutContext(t), a.RedisClient(t)
	a.AskRedis("XGROUP", "CREATE", "jobs", "g", "$", "MKSTREAM")
	var done [2][]string
	var consumers sync.WaitGroup
	for i, n := range []*testkit.Node{a, b} {
		client := testkit.NewBlockingClient(t, n)
		consumers.Go(func() {
			for {
				read, err := client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: fmt.Sprint(i), Streams: []string{"jobs", ">"}, Count: 1}).Result()
				if err != nil {
					t.Errorf("XREADGROUP: %v", err)
					return
				}
				m := read[0].Messages[0]
				if acknowledged, err := client.XAck(ctx, "jobs", "g", m.ID).Result(); acknowledged != 1 {
					t.Errorf("XACK = %d, %v, want 1", acknowledged, err)
				}
				done[i] = append(done[i], m.ID)
				if m.Values["job"] == "stop" {
					return
				}
			}
		})
	}
	var added []string
	for _, job := range append(slices.Repeat([]string{"work"}, count), "stop", "stop") {
		added = append(added, producer.XAdd(ctx, &redis.XAddArgs{Stream: "jobs", Values: []string{"job", job}}).Val())
	}
	consumers.Wait()
	slices.Sort(added)
	if got := slices.Sorted(slices.Values(slices.Concat(done[:]...))); !slices.Equal(got, added) {
		t.Errorf("the consumers have handled %v, want %v", got, added)
	}
	if groups, err := producer.XInfoGroups(ctx, "jobs").Result(); err != nil || groups[0].Pending != 0 || groups[0].Lag != 0 {
		t.Errorf("XINFO GROUPS = %+v, %v, want nothing left", groups, err)
	}
}

func testPresence(t *testing.T, a, b *testkit.Node) {
	testkit.ConnectWire(t, a, "{}").Ask("subscribe", `{"channel":"room:1"}`)
	testkit.Eventually(t, "the other node lists the member", func() bool {
		answer := testkit.DoHTTP(t, "GET", b.PublicURL("/v1/presence/room:1"), "")
		return strings.Contains(answer.Body, `"num_clients":1`)
	})
}

func testStatusNamesPostgres(t *testing.T, a, _ *testkit.Node) {
	s := a.ExpectStatus("working; n1 serving; n2 serving")
	if len(s.Needs) != 1 || s.Needs[0].Name != "PostgreSQL" || s.Needs[0].State != "working" {
		t.Errorf("the status has the needs %+v, want a working PostgreSQL", s.Needs)
	}
}

func TestTokenIsRevokedOnEveryNode(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, server.SharedPostgres(t), 2, "--auth", "token").Members
	a, b := nodes[0], nodes[1]
	kept, revoked := a.RegisterToken("k", ""), a.RegisterToken("k", "")
	byKept, byRevoked := b.OpenTokenConns("k", kept), b.OpenTokenConns("k", revoked)
	a.RevokeTokens("k", `{"token":"`+revoked+`"}`, `{"closed":4,"revoked":1}`)
	byRevoked.ExpectClosed()
	b.ExpectTokenRejected("k", revoked, "-a\r\n")
	a.Push("k", "1", "")
	byKept.ExpectOpen(t, "1")
}

// XREADGROUP records a delivery without waiting for the disk. A later XACK does wait, which makes
// both the acknowledgement and the earlier deliveries durable.
func TestAcknowledgementSurvivesCrashOfDatabase(t *testing.T) {
	t.Parallel()
	p := server.StartPostgres(t, "wal_writer_delay=10s")
	n := startNode(t, p.Database)
	ids := []string{n.PushID("k", "1", ""), n.PushID("k", "2", "")}
	n.AskRedis("XGROUP", "CREATE", "k", "g", "0")
	n.AskRedis("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">")
	n.AskRedis("XACK", "k", "g", ids[0])
	p.Kill()
	p.MustRestart()

	client := n.RedisClient(t)
	var pending *redis.XPending
	testkit.Eventually(t, "the node reaches the database again", func() bool {
		var err error
		pending, err = client.XPending(t.Context(), "k", "g").Result()
		return err == nil
	})
	if pending.Count != 1 || pending.Lower != ids[1] {
		t.Errorf("XPENDING = %+v, want only %s", pending, ids[1])
	}
}
