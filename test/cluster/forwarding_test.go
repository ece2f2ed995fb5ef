package cluster

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

// Any node accepts any request. The test pushes to a key of each owner on every node with every
// API, and subscribes on every node with every protocol. Nothing fails, so every client must
// receive every message, including unstored ones.
func TestClusterAnyNodeAcceptsAnyRequest(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{}), newPushLog()
	var keys []string
	var clients []*testClient
	for _, owner := range c.Members {
		key := c.KeyOf(owner)
		keys = append(keys, key)
		for _, at := range c.Members {
			for _, protocol := range subscribeProtocols() {
				clients = append(clients, startClient(c, protocol, key, at).requireAllMessages())
			}
		}
	}
	load := startTraffic(c, a, pushAPIs(), 3*len(pushAPIs()), keys, c.Members...)
	load.awaitMore(5)
	load.stop()
	a.expectNoFailures(t)
	a.expectDelivered(t, clients...)
	expectNoReconnects(t, clients...)
	a.expectStored(t, c.Members...)
}

// The pushes of one connection keep their order, even if many are in progress at once on a node
// that owns none of the keys.
func TestClusterKeepsPushOrder(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{}), newPushLog()
	const count = 500
	owner, wrong := c.Members[0], c.Members[1]
	keys := c.KeysOf(owner, 2)
	var clients []*testClient
	for _, key := range keys {
		for i, protocol := range subscribeProtocols() {
			clients = append(clients, startClient(c, protocol, key, c.Members[i%3]).requireAllMessages())
		}
	}
	var pushing sync.WaitGroup
	for _, push := range []func(*testing.T, *pushLog, *testkit.Member, []string, int){pipelineRedis, pipelineHTTP, pushBatches} {
		pushing.Go(func() { push(t, a, wrong, keys, count) })
	}
	pushing.Wait()
	a.expectDelivered(t, clients...)
	a.expectStored(t, c.Members...)
}

// pipelineRedis sends count pushes in one Redis pipeline. It cycles through the keys and mixes
// stored and unstored messages.
func pipelineRedis(t *testing.T, a *pushLog, at *testkit.Member, keys []string, count int) {
	c := newPusherRedisClient(at.Addrs[1])
	defer c.Close()
	pusher, pipe := a.newPusherID(), c.Pipeline()
	var replies []redis.Cmder
	for number := 1; number <= count; number++ {
		key, payload := keys[number%len(keys)], payloadOf(pusher, number)
		a.recordAttempt(key, payload)
		if number%5 == 0 {
			replies = append(replies, pipe.Publish(t.Context(), key, `"`+payload+`"`))
		} else {
			replies = append(replies, pipe.XAdd(t.Context(), &redis.XAddArgs{Stream: key, Values: []string{"msg", `"` + payload + `"`}}))
		}
	}
	if _, err := pipe.Exec(testkit.TimeoutContext(t)); err != nil {
		t.Errorf("pipelined pushes: %v", err)
		return
	}
	for i, reply := range replies {
		_, stored := reply.(*redis.StringCmd)
		a.recordResult(keys[(i+1)%len(keys)], payloadOf(pusher, i+1), stored, 0, reply.Err())
	}
}

// pipelineHTTP sends count pipelined HTTP pushes in one write. It alternates between the v1 path
// and the gopush-cluster-compatible path.
func pipelineHTTP(t *testing.T, a *pushLog, at *testkit.Member, keys []string, count int) {
	p := testkit.Dial(t, at.Addrs[1])
	pusher := a.newPusherID()
	var all strings.Builder
	for number := 1; number <= count; number++ {
		key, payload := keys[number%len(keys)], payloadOf(pusher, number)
		a.recordAttempt(key, payload)
		path := "/v1/push/" + key + "?expire=600"
		if number%2 == 0 {
			path = "/1/admin/push/private?expire=600&key=" + key
		}
		fmt.Fprintf(&all, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n\"%s\"", path, at.Addrs[1], len(payload)+2, payload)
	}
	p.Send(all.String())
	for number := 1; number <= count; number++ {
		err := expectAccepted(p.Reader)
		a.recordResult(keys[number%len(keys)], payloadOf(pusher, number), true, 0, err)
		if err != nil {
			t.Errorf("pipelined push %d: %v", number, err)
			return
		}
	}
}

// expectAccepted reads the response to a push and returns an error unless the push was accepted.
func expectAccepted(r *bufio.Reader) error {
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != http.StatusOK || bytes.Contains(body, []byte(`"ret":6`))) {
		err = fmt.Errorf("%s: %s", resp.Status, body)
	}
	return err
}

// pushBatches sends count pushes in batch requests of 50 messages each.
func pushBatches(t *testing.T, a *pushLog, at *testkit.Member, keys []string, count int) {
	p, pusher := newBackendClient(at), a.newPusherID()
	defer p.close()
	numbers := make([]int, count)
	for i := range numbers {
		numbers[i] = i + 1
	}
	for chunk := range slices.Chunk(numbers, 50) {
		var messages []string
		for _, number := range chunk {
			key, payload := keys[number%len(keys)], payloadOf(pusher, number)
			a.recordAttempt(key, payload)
			messages = append(messages, fmt.Sprintf(`{"key":%q,"payload":%q,"expire":600}`, key, payload))
		}
		var answer struct{ Results []struct{ Error any } }
		err := p.post(context.WithoutCancel(t.Context()), "/v1/push", `{"messages":[`+strings.Join(messages, ",")+`]}`, &answer)
		if err == nil && len(answer.Results) != len(chunk) {
			err = fmt.Errorf("%d results of %d messages", len(answer.Results), len(chunk))
		}
		for i, number := range chunk {
			if err == nil && answer.Results[i].Error != nil {
				err = fmt.Errorf("message %d: %v", i, answer.Results[i].Error)
			}
			a.recordResult(keys[number%len(keys)], payloadOf(pusher, number), true, 0, err)
		}
		if err != nil {
			t.Errorf("push a batch: %v", err)
			return
		}
	}
}

// All nodes report the same subscriber count, stored messages and owner for a key.
func TestClusterNodesReportSameKeyState(t *testing.T) {
	t.Parallel()
	c, a := testkit.NewCluster(t, testkit.ClusterConfig{}), newPushLog()
	key := c.KeyOf(c.Members[2])
	for _, m := range c.Members {
		for range 2 {
			startClient(c, subscribeProtocols()[0], key, m)
		}
	}
	load := startTraffic(c, a, storingAPIs(), 3, []string{key}, c.Members...)
	load.awaitMore(3)
	load.stop()
	a.expectNoFailures(t)
	a.expectStored(t, c.Members...)
	for _, m := range c.Members {
		r := newPusherRedisClient(m.Addrs[1])
		defer r.Close()
		testkit.Eventually(t, "six subscribers are known on "+m.Name, func() bool {
			counts, err := r.PubSubNumSub(t.Context(), key).Result()
			return err == nil && counts[key] == 6
		})
		if n, err := r.Publish(testkit.TimeoutContext(t), key, "p0-1").Result(); err != nil || n != 6 {
			t.Errorf("PUBLISH on %s reached %d (%v), want 6", m.Name, n, err)
		}
		if got, err := m.OwnerOf(key); err != nil || got != c.Members[2].Addrs[0] {
			t.Errorf("%s says that %s is owned by %s (%v), want %s", m.Name, key, got, err, c.Members[2].Addrs[0])
		}
	}
}
