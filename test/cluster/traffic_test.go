package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

// pushAPI is one API for pushing. Its push function returns the message ID, or 0 if the API does
// not report it.
type pushAPI struct {
	name   string
	stored bool
	push   func(ctx context.Context, p *backendClient, key, payload string) (id int64, err error)
}

// pushAPIs returns all APIs for pushing.
func pushAPIs() []pushAPI {
	return []pushAPI{
		{"v1", true, func(ctx context.Context, p *backendClient, key, payload string) (int64, error) {
			var got struct{ ID string }
			err := p.post(ctx, "/v1/push/"+key+"?expire=600", `"`+payload+`"`, &got)
			if err != nil {
				return 0, err
			}
			return message.ParseID(got.ID)
		}},
		{"v1, unstored", false, func(ctx context.Context, p *backendClient, key, payload string) (int64, error) {
			var got struct{ ID string }
			return 0, p.post(ctx, "/v1/push/"+key+"?expire=0", `"`+payload+`"`, &got)
		}},
		{"legacy", true, func(ctx context.Context, p *backendClient, key, payload string) (int64, error) {
			var got compatPushResponse
			err := p.post(ctx, "/1/admin/push/private?expire=600&key="+url.QueryEscape(key), `"`+payload+`"`, &got)
			if err == nil && got.Ret != 0 {
				err = fmt.Errorf("gopush-cluster-compatible push: ret %d", got.Ret)
				if got.retryAfter != "" {
					err = fmt.Errorf("%w: try again later", err)
				}
			}
			return 0, err
		}},
		{"XADD", true, func(ctx context.Context, p *backendClient, key, payload string) (int64, error) {
			id, err := p.redis.XAdd(ctx, &redis.XAddArgs{Stream: key, Values: []string{"msg", `"` + payload + `"`}}).Result()
			if err != nil {
				return 0, err
			}
			return message.ParseID(id)
		}},
		{"PUBLISH", false, func(ctx context.Context, p *backendClient, key, payload string) (int64, error) {
			return 0, p.redis.Publish(ctx, key, `"`+payload+`"`).Err()
		}},
	}
}

// storingAPIs returns the APIs that store their messages.
func storingAPIs() (some []pushAPI) {
	for _, w := range pushAPIs() {
		if w.stored {
			some = append(some, w)
		}
	}
	return some
}

// compatPushResponse is the response to a push on the gopush-cluster-compatible path.
type compatPushResponse struct {
	Ret        int
	retryAfter string // the Retry-After header; empty if the outcome is unknown
}

// backendClient holds a backend's HTTP and Redis clients for one node.
type backendClient struct {
	addr  string
	http  *http.Client
	redis *redis.Client
}

func newBackendClient(m *testkit.Member) *backendClient {
	return &backendClient{
		addr: m.Addrs[1], redis: newPusherRedisClient(m.Addrs[1]),
		http: &http.Client{Timeout: testkit.WaitTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: 1}},
	}
}

func (p *backendClient) close() {
	p.http.CloseIdleConnections()
	p.redis.Close()
}

// post posts body and decodes the response.
func (p *backendClient) post(ctx context.Context, path, body string, answer any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.addr+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := p.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %.200s", resp.Status, text)
	}
	if legacy, ok := answer.(*compatPushResponse); ok {
		legacy.retryAfter = resp.Header.Get("Retry-After")
	}
	return json.Unmarshal(text, answer)
}

// pushInterval is how long a pusher pauses after each push, so six pushers make at most 200 pushes
// per second. Without the pause, they would occupy all processors during a cluster change.
const pushInterval = 30 * time.Millisecond

// traffic is a group of running pushers. Each pusher uses one API and cycles through the keys,
// waiting for each response. After a failed push, it moves to its next node.
type traffic struct {
	a      *pushLog
	t      *testing.T
	cancel context.CancelFunc
	done   sync.WaitGroup
	acks   []map[string]*atomic.Int64 // acknowledged pushes, by pusher and key
}

// startTraffic starts the given number of pushers. It distributes them round-robin over the given
// APIs, and over the given nodes as their first node.
func startTraffic(c *testkit.Cluster, a *pushLog, apis []pushAPI, pushers int, keys []string, via ...*testkit.Member) *traffic {
	ctx, cancel := context.WithCancel(c.T.Context())
	tr := &traffic{a: a, t: c.T, cancel: cancel}
	c.T.Cleanup(tr.stop)
	for i := range pushers {
		acks := map[string]*atomic.Int64{}
		for _, key := range keys {
			acks[key] = new(atomic.Int64)
		}
		tr.acks = append(tr.acks, acks)
		number, w := a.newPusherID(), apis[i%len(apis)]
		rotated := append(append([]*testkit.Member{}, via[i%len(via):]...), via[:i%len(via)]...)
		tr.done.Go(func() { tr.run(ctx, w, number, keys, rotated, acks) })
	}
	return tr
}

// run is the loop of one pusher.
func (tr *traffic) run(ctx context.Context, w pushAPI, pusher int, keys []string, via []*testkit.Member, acks map[string]*atomic.Int64) {
	turn := 0
	at := newBackendClient(via[0])
	defer func() { at.close() }()
	for number := 1; ctx.Err() == nil; number++ {
		key, payload := keys[number%len(keys)], payloadOf(pusher, number)
		tr.a.recordAttempt(key, payload)
		// A push in progress is not canceled, so that its outcome is known.
		id, err := w.push(context.WithoutCancel(ctx), at, key, payload)
		if err != nil {
			err = fmt.Errorf("%s at %s: %w", w.name, via[turn%len(via)].Name, err)
		}
		tr.a.recordResult(key, payload, w.stored, id, err)
		if err == nil {
			acks[key].Add(1)
			sleep.For(ctx, pushInterval)
			continue
		}
		at.close()
		turn++
		at = newBackendClient(via[turn%len(via)])
		sleep.For(ctx, 10*time.Millisecond)
	}
}

// stop ends the pushers.
func (tr *traffic) stop() {
	tr.cancel()
	tr.done.Wait()
}

// awaitMore waits until every pusher has received the given number of further acknowledgements for
// each of the given keys. If no keys are given, it waits for all keys of each pusher.
func (tr *traffic) awaitMore(count int64, keys ...string) {
	tr.t.Helper()
	type goal struct {
		acks *atomic.Int64
		want int64
	}
	var goals []goal
	for _, acks := range tr.acks {
		for key, n := range acks {
			if len(keys) == 0 || slices.Contains(keys, key) {
				goals = append(goals, goal{n, n.Load() + count})
			}
		}
	}
	remaining := func() (sum int64) {
		for _, g := range goals {
			sum += max(0, g.want-g.acks.Load())
		}
		return sum
	}
	// WaitTimeout limits the time without progress, because the total time depends on the machine.
	for left, deadline := remaining(), time.Now().Add(testkit.WaitTimeout); left > 0; time.Sleep(pushInterval) {
		if now := remaining(); now < left {
			left, deadline = now, time.Now().Add(testkit.WaitTimeout)
		} else if time.Now().After(deadline) {
			tr.t.Fatalf("not every pusher had %d more pushes to each key acknowledged, and there was no progress for %v; they failed with: %.1000v", count, testkit.WaitTimeout, tr.a.failures())
		}
	}
}
