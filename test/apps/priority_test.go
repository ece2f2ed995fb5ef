package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/client"
	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// expectPriority waits for the wake-ups of keys, and checks the priority in their events.
func (r *webhookReceiver) expectPriority(want string, keys ...string) {
	r.t.Helper()
	r.awaitWakeUps(keys...)
	events := r.wakeEvents()
	for _, key := range keys {
		if got := events[key][0].Priority; got != want {
			r.t.Errorf("the event of %s has the priority %q, want %q", key, got, want)
		}
	}
}

func pushToAll(n *testkit.Node, keys []string, options string) {
	n.T.Helper()
	body := fmt.Sprintf(`{"messages":[{"keys":["%s"],"payload":1,"wake_after":1%s}]}`, strings.Join(keys, `","`), options)
	expectAnswerWith(n, "POST /v1/push", body, "200 {")
}

func newPriorityCluster(t *testing.T, r *webhookReceiver) *testkit.Cluster {
	return testkit.NewCluster(t, testkit.ClusterConfig{
		Nodes: 2, Idle: true, Direct: true, Registry: func(*testkit.Cluster) string { return "store" },
		Flags: slices.Concat(r.flags("5s"), []string{"--cluster.session-timeout", "10s", "--namespace", wakeNamespace}),
	})
}

func TestPriorityOnEveryWayToPush(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	c := newPriorityCluster(t, r)
	c.StartAll()
	n := c.Members[0].Node

	pushForWake(n, "chat:plain", "")
	pushForWake(n, "chat:loop", "?priority=high")
	pushForWake(n, "chat:net-http", "?priority=low&tag=a:b")
	pushForWake(n, "chat:scheduled", "?priority=high&delay=0")
	expectAnswerWith(n, "POST /v1/push", `{"messages":[{"key":"chat:single","priority":"low","payload":1}]}`, "200 {")
	// Each node owns only a part of these batches, but their whole size counts.
	small, large := testkit.NumberRange(1, message.BulkPushes-1), testkit.NumberRange(101, 100+message.BulkPushes)
	high := testkit.NumberRange(201, 400)
	pushToAll(n, small, "")
	pushToAll(n, large, "")
	pushToAll(n, high, `,"priority":"high"`)

	ctx := testkit.TimeoutContext(t)
	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: n.AdminURL("")})
	if err == nil {
		_, err = publisher.Push(ctx, "chat:go", nil, client.WithPriority(client.High))
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := testkit.RunCommand(t, "line\n", "push", "chat:command", "--priority", "low", "--addr", n.Admin[0]); code != 0 {
		t.Fatal(stderr)
	}

	r.expectPriority("", append(small, "chat:plain")...)
	r.expectPriority("low", append(large, "chat:net-http", "chat:single", "chat:command")...)
	r.expectPriority("high", append(high, "chat:loop", "chat:scheduled", "chat:go")...)

	for _, bad := range []string{"urgent", ""} {
		expectAnswerWith(n, "POST /v1/push/k?priority="+bad, "1", "priority must be")
		expectAnswerWith(n, "POST /v1/push", `{"messages":[{"key":"k","priority":"`+bad+`","payload":1}]}`, "priority must be")
	}
}

// The old leader owns some keys, fires the new node's schedules, and handles its deadlines.
func TestPushesWithAPriorityWorkDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	r := startWebhookReceiver(t)
	c := newPriorityCluster(t, r)
	leader, other := c.Members[0], c.Members[1]
	if testkit.RingOf(c.Members).Owner("$gopush:events") != leader.Name {
		leader, other = other, leader
	}
	leader.Binary = server.Released(t)
	c.StartAll()
	keys := testkit.NumberRange(1, 60)
	pushToAll(other.Node, keys[:20], `,"priority":"high"`)
	pushToAll(other.Node, keys[20:40], `,"priority":"low"`)
	pushToAll(other.Node, keys[40:], `,"priority":"low","delay":0`)
	r.expectPriority("high", keys[:20]...)
	r.expectPriority("low", keys[20:]...)
}
