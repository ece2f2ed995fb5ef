package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/client"
)

// A slowNode is a transport for tests in simulated time. It acknowledges each request after a
// delay.
type slowNode struct {
	delay time.Duration

	mu       sync.Mutex
	requests []seenRequest
}

type seenRequest struct {
	keys []string
	ctx  context.Context
}

// RoundTrip takes 7 seconds for the key "stuck", as if its owner were frozen. A request with the
// key "live" stores nothing.
func (n *slowNode) RoundTrip(r *http.Request) (*http.Response, error) {
	keys, body := []string{strings.TrimPrefix(r.URL.Path, "/v1/push/")}, receiptJSON
	if r.URL.Path == "/v1/push" {
		var batch struct{ Messages []struct{ Key string } }
		if err := json.NewDecoder(r.Body).Decode(&batch); err != nil {
			return nil, err
		}
		keys = nil
		for _, m := range batch.Messages {
			keys = append(keys, m.Key)
		}
		body = `{"results":[` + strings.Join(slices.Repeat([]string{receiptJSON}, len(keys)), ",") + `]}`
	}
	if slices.Contains(keys, "live") {
		body = strings.ReplaceAll(body, `"stored":true`, `"stored":false`)
	}
	n.mu.Lock()
	n.requests = append(n.requests, seenRequest{keys, r.Context()})
	n.mu.Unlock()

	delay := n.delay
	if slices.Contains(keys, "stuck") {
		delay = 7 * time.Second
	}
	select {
	case <-time.After(delay):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	response := httptest.NewRecorder()
	response.WriteString(body)
	return response.Result(), nil
}

// sizes returns the number of messages in each request so far, in ascending order.
func (n *slowNode) sizes() (sizes []int) {
	for _, r := range n.seen() {
		sizes = append(sizes, len(r.keys))
	}
	slices.Sort(sizes)
	return sizes
}

func (n *slowNode) seen() []seenRequest {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.requests)
}

// withSlowNode runs a test in simulated time, with a Publisher that shares requests.
func withSlowNode(t *testing.T, delay time.Duration, test func(*testing.T, *client.Publisher, *slowNode)) {
	synctest.Test(t, func(t *testing.T) {
		node := &slowNode{delay: delay}
		test(t, must(client.NewPublisher(client.PublisherConfig{HTTPClient: &http.Client{Transport: node}, Share: new(true)})), node)
		time.Sleep(time.Minute) // Let the remaining calls end.
	})
}

// startPushes starts count concurrent calls, and returns when all of them wait.
func startPushes(ctx context.Context, p *client.Publisher, count int, key string, options ...client.PushOption) <-chan error {
	results := make(chan error, count)
	for range count {
		go func() {
			_, err := p.Push(ctx, key, nil, options...)
			results <- err
		}()
		synctest.Wait()
	}
	return results
}

func TestConcurrentPushesGather(t *testing.T) {
	t.Parallel()
	withSlowNode(t, 10*time.Millisecond, func(t *testing.T, p *client.Publisher, node *slowNode) {
		// From 64 pushes on, a request would be bulk work.
		startPushes(t.Context(), p, 70, "k")
		equal(t, "the requests that leave immediately", node.sizes(), []int{1, 1, 63})
		time.Sleep(2 * time.Millisecond)
		equal(t, "the requests after 2 ms", node.sizes(), []int{1, 1, 5, 63})
	})
	withSlowNode(t, time.Millisecond, func(t *testing.T, p *client.Publisher, node *slowNode) {
		startPushes(t.Context(), p, 7, "k")
		time.Sleep(time.Millisecond)
		equal(t, "the requests when the first has ended", node.sizes(), []int{1, 1, 5})
	})
}

func TestSharingFollowsTheConfiguration(t *testing.T) {
	t.Parallel()
	for name, cfg := range map[string]client.PublisherConfig{
		"an own HTTP client": {},
		"Share is false":     {Share: new(false)},
		"a short TryTimeout": {Share: new(true), TryTimeout: 500 * time.Millisecond},
	} {
		withSlowNode(t, time.Millisecond, func(t *testing.T, _ *client.Publisher, node *slowNode) {
			cfg.HTTPClient = &http.Client{Transport: node}
			startPushes(t.Context(), must(client.NewPublisher(cfg)), 4, "k")
			equal(t, name, node.sizes(), []int{1, 1, 1, 1})
		})
	}
}

func TestOtherCallsSendTheGatheredGroup(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(context.Context, *client.Publisher){
		"a batch":                  func(ctx context.Context, p *client.Publisher) { p.PushAll(ctx, []client.Push{{Key: "k"}}) },
		"a large message":          func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", make([]byte, 9000)) },
		"an edit":                  func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", nil, client.Edit("1-0")) },
		"a scheduled push":         func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", nil, client.Delay(time.Hour)) },
		"a push for a time":        func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", nil, client.At(time.Now())) },
		"a name that is not UTF-8": func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", nil, client.Replace("\xff")) },
		"a key that seems cut off": func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "room:", nil) },
		"an unserialized object":   func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", []byte("[object Object]")) },
		"a quoted idempotency key": func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", nil, client.IdempotencyKey(`"a"`)) },
		"a binary idempotency key": func(ctx context.Context, p *client.Publisher) { p.Push(ctx, "k", nil, client.IdempotencyKey("\xff")) },
		"a tag that is not UTF-8": func(ctx context.Context, p *client.Publisher) {
			p.Push(ctx, "k", nil, client.Tags(map[string]string{"\xff": "a"}))
		},
		"a tagged push whose name is not UTF-8": func(ctx context.Context, p *client.Publisher) {
			p.Push(ctx, "k", nil, client.Replace("\xff"), client.Tags(map[string]string{"a": "b"}))
		},
		"a tag whose value is not UTF-8": func(ctx context.Context, p *client.Publisher) {
			p.Push(ctx, "k", nil, client.Tags(map[string]string{"a": "\xff"}))
		},
		"a near deadline": func(ctx context.Context, p *client.Publisher) {
			ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
			defer cancel()
			p.Push(ctx, "k", nil)
		},
	} {
		withSlowNode(t, time.Second, func(t *testing.T, p *client.Publisher, node *slowNode) {
			startPushes(t.Context(), p, 5, "k")
			go call(t.Context(), p)
			equal(t, name, node.sizes(), []int{1, 1, 1, 3})
		})
	}
}

// withTimeout returns a context that ends after d, or with the test.
func withTimeout(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func TestPushesWithOrdinaryDeadlineShare(t *testing.T) {
	t.Parallel()
	withSlowNode(t, 10*time.Millisecond, func(t *testing.T, p *client.Publisher, node *slowNode) {
		startPushes(withTimeout(t, 5*time.Second), p, 7, "k")
		time.Sleep(time.Minute)
		equal(t, "the requests", node.sizes(), []int{1, 1, 5})
	})
}

func TestSharingMakesNoPushMissItsDeadline(t *testing.T) {
	t.Parallel()
	for neighbor, delay := range map[string]time.Duration{"stuck": 10 * time.Millisecond, "slow": 4 * time.Second} {
		withSlowNode(t, delay, func(t *testing.T, p *client.Publisher, node *slowNode) {
			startPushes(t.Context(), p, 2, "lone")
			other := startPushes(t.Context(), p, 1, neighbor)
			wantError(t, "a push beside a "+neighbor+" one", <-startPushes(withTimeout(t, 5*time.Second), p, 1, "k"), nil)
			wantError(t, "its neighbor", <-other, nil)
			equal(t, "the requests", node.sizes(), []int{1, 1, 1, 2})
		})
	}
}

func TestPushWithDeadlineGoesAloneIfRepeatingItIsUnsafe(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		earlierKey string
		option     client.PushOption
		want       []int
	}{
		"an unstored push":                   {"k", client.Expire(client.LiveOnly), []int{1, 1, 1, 1, 1}},
		"a push without retries":             {"k", client.Once(), []int{1, 1, 1, 1, 1}},
		"a namespace that stores nothing":    {"live", client.Expire(0), []int{1, 1, 1, 1, 1}},
		"that namespace, and a given expiry": {"live", client.Expire(time.Hour), []int{1, 1, 1, 2}},
	} {
		withSlowNode(t, time.Millisecond, func(t *testing.T, p *client.Publisher, node *slowNode) {
			must(p.Push(t.Context(), c.earlierKey, nil))
			startPushes(withTimeout(t, 5*time.Second), p, 4, "k", c.option)
			time.Sleep(time.Minute)
			equal(t, name, node.sizes(), c.want)
		})
	}

	// The Publisher learns of the namespace only after the shared request has left.
	withSlowNode(t, 10*time.Millisecond, func(t *testing.T, p *client.Publisher, node *slowNode) {
		startPushes(withTimeout(t, 5*time.Second), p, 3, "live")
		startPushes(t.Context(), p, 1, "stuck")
		time.Sleep(time.Minute)
		equal(t, "the first pushes to the namespace", node.sizes(), []int{1, 1, 2})
	})
}

func TestSharedRequestBelongsToNoCaller(t *testing.T) {
	t.Parallel()
	type traceKey struct{}
	withSlowNode(t, time.Second, func(t *testing.T, p *client.Publisher, node *slowNode) {
		traced := context.WithValue(t.Context(), traceKey{}, "a trace")
		early, cancelEarly := context.WithCancel(traced)
		late, cancelLate := context.WithCancel(traced)
		startPushes(traced, p, 2, "lone")
		leftEarly, leftLate, stayed := startPushes(early, p, 1, "early"), startPushes(late, p, 1, "late"), startPushes(traced, p, 1, "stays")

		cancelEarly()
		wantError(t, "a call that is cancelled while it gathers", <-leftEarly, context.Canceled)
		time.Sleep(2 * time.Millisecond)
		shared := node.seen()[2]
		equal(t, "the shared keys", shared.keys, []string{"late", "stays"})
		equal(t, "the trace of a lone request", node.seen()[0].ctx.Value(traceKey{}), "a trace")
		equal(t, "the trace of the shared request", shared.ctx.Value(traceKey{}), nil)

		cancelLate()
		wantError(t, "a call that is cancelled after it has left", <-leftLate, context.Canceled)
		wantError(t, "its neighbor", <-stayed, nil)
		equal(t, "the requests", len(node.seen()), 3)
	})
}

func TestSharedRequestEndsWithItsLastCaller(t *testing.T) {
	t.Parallel()
	withSlowNode(t, time.Second, func(t *testing.T, p *client.Publisher, node *slowNode) {
		ctx, cancel := context.WithCancel(t.Context())
		startPushes(ctx, p, 4, "k")
		time.Sleep(2 * time.Millisecond)
		shared := node.seen()[2]
		cancel()
		synctest.Wait()
		wantError(t, "the shared request", shared.ctx.Err(), context.Canceled)
	})
}

func TestGroupWithoutCallersIsNotSent(t *testing.T) {
	t.Parallel()
	withSlowNode(t, time.Second, func(t *testing.T, p *client.Publisher, node *slowNode) {
		ctx, cancel := context.WithCancel(t.Context())
		startPushes(t.Context(), p, 2, "lone")
		startPushes(ctx, p, 1, "k")
		cancel()
		time.Sleep(time.Second)
		equal(t, "the requests", node.sizes(), []int{1, 1})
	})
}

func TestSharedPushHasTheErrorOfALonePush(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		status int
		body   string
		want   client.Error
	}{
		{200, `{"results":[{"error":{"code":"unknown"}}]}`, client.Error{Status: 504, Code: client.CodeUnknown, RetryAfter: time.Second}},
		{200, `{"results":[{"error":{"code":"unavailable"}}]}`, client.Error{Status: 503, Code: client.CodeUnavailable, RetryAfter: time.Second}},
		{200, `{"results":[{"error":{"code":"skipped"}}]}`, client.Error{Status: 413, Code: client.CodeTooLarge, Message: "m"}},
		{401, `{"error":{"code":"api_key_wrong"}}`, client.Error{Status: 413, Code: client.CodeTooLarge, Message: "m"}},
		{502, "", client.Error{Status: 502, Message: `""`}},
	} {
		p := newSimulatedPublisher(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/push" { // The push is sent again alone.
				respondError(413, client.CodeTooLarge)(w)
				return
			}
			w.WriteHeader(tt.status)
			w.Write([]byte(tt.body))
		})
		p.AlwaysShare()
		_, err := p.Push(t.Context(), "k", nil)
		if got, ok := errors.AsType[*client.Error](err); !ok || *got != tt.want {
			t.Errorf("after %d %s, Push = %#v, want %#v", tt.status, tt.body, got, tt.want)
		}
	}
}

func TestStuckNodeDelaysFewOtherKeys(t *testing.T) {
	t.Parallel()
	withSlowNode(t, time.Millisecond, func(t *testing.T, p *client.Publisher, node *slowNode) {
		// For three seconds, 1,500 calls a second go to the keys of three nodes.
		const rounds = 1500
		for range rounds {
			for _, key := range []string{"a", "stuck", "b"} {
				go p.Push(t.Context(), key, nil)
			}
			time.Sleep(2 * time.Millisecond)
		}
		delayed := 0
		for _, r := range node.seen() {
			if slices.Contains(r.keys, "stuck") {
				delayed += len(r.keys)
			}
		}
		if percent := 100 * delayed / (3 * rounds); percent > 40 {
			t.Errorf("%d %% of the calls have waited for the stuck node, want at most 40 %%", percent)
		}
	})
}

func TestPushesKeepSharingWhenAllRequestsAreSlow(t *testing.T) {
	t.Parallel()
	withSlowNode(t, time.Second, func(t *testing.T, p *client.Publisher, node *slowNode) {
		must(p.Push(t.Context(), "k", nil))
		startPushes(t.Context(), p, 2, "k")
		time.Sleep(900 * time.Millisecond)
		startPushes(t.Context(), p, 63, "k")
		equal(t, "the requests", node.sizes(), []int{1, 1, 1, 63})
	})
}
