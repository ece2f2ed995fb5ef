package redis

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

// orderedPushAPI is one API for pushing. Its push function pushes the result of apiPayload.
type orderedPushAPI struct {
	name   string
	stored bool
	push   func(ctx context.Context, n *testkit.Node, c *redis.Client, apiName string, number int) error
}

// apiPayload returns a payload that names the API and a number. It is JSON that no protocol alters.
func apiPayload(apiName string, number int) string {
	return fmt.Sprintf(`{"from":%q,"number":"%d"}`, apiName, number)
}

func orderedPushAPIs() []orderedPushAPI {
	byHTTP := func(path string) func(context.Context, *testkit.Node, *redis.Client, string, int) error {
		return func(ctx context.Context, n *testkit.Node, _ *redis.Client, apiName string, number int) error {
			request, err := http.NewRequestWithContext(ctx, "POST", n.AdminURL(path), strings.NewReader(apiPayload(apiName, number)))
			if err != nil {
				return err
			}
			answer, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			if answer.StatusCode != http.StatusOK {
				return fmt.Errorf("%s: %s", path, answer.Status)
			}
			return nil
		}
	}
	return []orderedPushAPI{
		{"http", true, byHTTP("/v1/push/k")},
		{"http-live", false, byHTTP("/v1/push/k?expire=0")},
		{"legacy", true, byHTTP("/1/admin/push/private?key=k&expire=600")},
		{"xadd", true, func(ctx context.Context, _ *testkit.Node, c *redis.Client, apiName string, number int) error {
			return c.XAdd(ctx, &redis.XAddArgs{Stream: "k", Values: []string{"msg", apiPayload(apiName, number)}}).Err()
		}},
		{"xadd-fields", true, func(ctx context.Context, _ *testkit.Node, c *redis.Client, apiName string, number int) error {
			return c.XAdd(ctx, &redis.XAddArgs{Stream: "k", Values: []string{"from", apiName, "number", fmt.Sprint(number)}}).Err()
		}},
		{"publish", false, func(ctx context.Context, _ *testkit.Node, c *redis.Client, apiName string, number int) error {
			if receivers, err := c.Publish(ctx, "k", apiPayload(apiName, number)).Result(); err != nil || receivers != 5 {
				return fmt.Errorf("PUBLISH: %d receivers, %w", receivers, err)
			}
			return nil
		}},
	}
}

// Messages that are pushed through any API reach the subscribers of every protocol in the same
// order.
func TestAllProtocolsSeeSameOrder(t *testing.T) {
	testkit.ForEachEngine(t, nil, func(t *testing.T, n *testkit.Node) {
		const each = 60
		ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.WaitTimeout)
		defer cancel()
		c := redis.NewClient(&redis.Options{Addr: n.Admin[0], ReadTimeout: testkit.WaitTimeout})
		defer c.Close()
		resp3 := redis.NewClient(&redis.Options{Addr: n.Public[0], Protocol: 3, ReadTimeout: testkit.WaitTimeout})
		defer resp3.Close()
		two := redis.NewClient(&redis.Options{Addr: n.Public[0], Protocol: 2, ReadTimeout: testkit.WaitTimeout})
		defer two.Close()
		legacy, web := n.Subscribe("k", "", "1"), n.SubscribeWS("k", "&ver=1")
		subscriptions := map[string]*redis.PubSub{
			"RESP2": two.Subscribe(ctx, "k"), "RESP3": resp3.Subscribe(ctx, "k"), "pattern": c.PSubscribe(ctx, "[a-k]"),
		}
		for name, s := range subscriptions {
			defer s.Close()
			if _, err := s.Receive(ctx); err != nil {
				t.Fatalf("subscribe, %s: %v", name, err)
			}
		}
		pushThroughAllAPIs(ctx, t, n, c, each)
		count := each * len(orderedPushAPIs())
		seen := make([]string, count)
		for i := range seen {
			seen[i] = string(legacy.Next().Msg)
		}
		expectEachInOrder(t, seen, each)
		others := map[string]func() string{"subscriber WebSocket": func() string { return string(web.Next().Msg) }}
		for name, s := range subscriptions {
			others[name] = func() string {
				m, err := s.ReceiveMessage(ctx)
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				return m.Payload
			}
		}
		for name, next := range others {
			for i, want := range seen {
				if got := next(); got != want {
					t.Fatalf("message %d is %s for %s and %s for the subscriber protocol", i, got, name, want)
				}
			}
		}
		expectStream(ctx, t, resp3, seen)
	})
}

// pushThroughAllAPIs pushes through all APIs concurrently, with the given number of messages per
// API.
func pushThroughAllAPIs(ctx context.Context, t *testing.T, n *testkit.Node, c *redis.Client, each int) {
	t.Helper()
	var pushers sync.WaitGroup
	for _, api := range orderedPushAPIs() {
		pushers.Go(func() {
			for i := range each {
				if err := api.push(ctx, n, c, api.name, i); err != nil {
					t.Errorf("push %d by %s: %v", i, api.name, err)
					return
				}
			}
		})
	}
	pushers.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// expectEachInOrder checks that the messages of each API arrived once and in the order of their
// pushes.
func expectEachInOrder(t *testing.T, seen []string, each int) {
	t.Helper()
	for _, api := range orderedPushAPIs() {
		var got, want []string
		for i := range each {
			want = append(want, apiPayload(api.name, i))
		}
		for _, payload := range seen {
			if strings.Contains(payload, fmt.Sprintf(`"from":%q,`, api.name)) {
				got = append(got, payload)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the messages of %s are %v, want %v", api.name, got, want)
		}
	}
}

// expectStream checks that the key's stream holds exactly those of the given received messages that
// were pushed as stored messages, in the same order.
func expectStream(ctx context.Context, t *testing.T, c *redis.Client, seen []string) {
	t.Helper()
	stored := make(map[string]bool)
	for _, api := range orderedPushAPIs() {
		stored[api.name] = api.stored
	}
	var want, got []string
	for _, payload := range seen {
		if apiName := strings.Split(payload, `"`)[3]; stored[apiName] {
			want = append(want, payload)
		}
	}
	for after := "0"; len(got) < len(want); {
		streams, err := c.XRead(ctx, &redis.XReadArgs{Streams: []string{"k", after}, Count: 7, Block: -1}).Result()
		if err != nil {
			t.Fatalf("XREAD after %s, %d of %d: %v", after, len(got), len(want), err)
		}
		for _, m := range streams[0].Messages {
			after = m.ID
			if msg, plain := m.Values["msg"]; plain {
				got = append(got, msg.(string))
				continue
			}
			got = append(got, fmt.Sprintf(`{"from":%q,"number":%q}`, m.Values["from"], m.Values["number"]))
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the stream has %v, want %v", got, want)
	}
}
