package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/client"
	"gopush/gopushtest"
	"gopush/internal/testkit/testenv"
)

// A randomCall is one call of Push. The start of its key may select a fault of the faultyProxy.
type randomCall struct {
	key, payload string
	options      []client.PushOption
}

// randomCalls returns the calls that each of many concurrent callers makes in turn. Only one caller
// uses a key whose messages are compared.
func randomCalls(random *rand.Rand, losesResponses bool) (callers [][]randomCall) {
	type options = []client.PushOption
	oddKeys := []string{
		"inbox:", "inbox:#", "inbox:42", "inbox:#undefined", "orders:", "\ufeffk", "a/../b", ".", `<é>"`,
		"$gopush:events", "live:1", strings.Repeat("k", 200),
	}
	payloads := []string{"", "1", " 42", `{"broken`, "\xff\x00", "[object Object]", strings.Repeat("x", 1001), strings.Repeat("x", 9000)}
	allOptions := []options{
		nil,
		{client.Once()},
		{client.Expire(client.LiveOnly)},
		{client.Expire(client.LiveOnly), client.IdempotencyKey("x")},
		{client.Expire(time.Hour), client.WithPriority(client.High)},
		{client.WithPriority("urgent")},
		{client.IdempotencyKey("x")},
		{client.IdempotencyKey(`"x"`)},
		{client.IdempotencyKey(" x")},
		{client.IdempotencyKey("\xff")},
		{client.Tags(map[string]string{"a": "b:c"})},
		{client.Tags(map[string]string{"": "b"})},
		{client.Tags(map[string]string{"a": "\xff"})},
		{client.Replace("name")},
		{client.Replace("\n")},
		{client.Edit("1-0")},
		{client.Schedule("name")},
		{client.Delay(time.Hour), client.Schedule("name")},
		{client.WakeAfter(time.Minute)},
		{client.OnPhones(client.PhoneOptions{APNs: map[string]any{}})},
	}

	for caller := range 80 {
		var calls []randomCall
		for i := range 8 {
			call := randomCall{fmt.Sprint("own", caller), payloads[random.IntN(len(payloads))], allOptions[random.IntN(len(allOptions))]}
			switch kind := random.IntN(100); {
			case kind < 15:
				call.key = oddKeys[random.IntN(len(oddKeys))]
			case kind < 25:
				call = randomCall{"same", "1", options{client.IdempotencyKey("x")}}
			case kind < 35:
				call = randomCall{"busy", call.payload, nil}
			case kind < 38:
				call = randomCall{fmt.Sprint("cancel", caller, "_", i), "1", nil}
			case kind < 39:
				call = randomCall{fmt.Sprint("stall", caller, "_", i), "1", nil}
			case kind < 42 && losesResponses:
				call = randomCall{fmt.Sprint("lose", caller, "_", i), "1", nil}
			}
			calls = append(calls, call)
		}
		callers = append(callers, calls)
	}
	return callers
}

// A faultyProxy causes a fault for the first request with a key such as "lose1_2".
type faultyProxy struct {
	node    http.Handler
	faults  *regexp.Regexp
	pending sync.Map    // the function that cancels the call, by key
	shares  atomic.Bool // a request has had several messages
}

func (p *faultyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if bytes.Count(body, []byte(`"base64"`)) > 1 {
		p.shares.Store(true)
	}

	isLost := false
	for _, match := range p.faults.FindAllStringSubmatch(r.URL.Path+" "+string(body), -1) {
		switch cancel, isFirst := p.pending.LoadAndDelete(match[0]); {
		case !isFirst:
		case match[1] == "cancel":
			cancel.(func())()
		case match[1] == "stall":
			time.Sleep(50 * time.Millisecond)
		default:
			isLost = true
		}
	}
	if isLost {
		p.node.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	}
	p.node.ServeHTTP(w, r)
}

// push makes a call, and describes its outcome. It leaves out whether the push was a duplicate,
// which the stored messages show.
func (p *faultyProxy) push(ctx context.Context, publisher *client.Publisher, call randomCall) string {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	hasReturned := make(chan struct{})
	defer close(hasReturned)
	p.pending.Store(call.key, func() {
		cancel()
		<-hasReturned
	})

	r, err := publisher.Push(ctx, call.key, []byte(call.payload), call.options...)
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		if _, advice, isFull := strings.Cut(refusal.Message, "min_free_bytes"); isFull {
			refusal.Message = advice // The node's folder and its free space differ.
		}
		return fmt.Sprintf("%#v", *refusal)
	}
	if errors.Is(err, context.Canceled) {
		return "cancelled"
	}
	return fmt.Sprintf("ID: %t, stored: %t, schedule: %q, warning: %q, error: %v", r.ID != "", r.Stored, r.Schedule, r.Warning, err)
}

// runRandomCalls makes the calls with a new node. It returns the outcome of each call, and the
// messages that each key has afterwards.
func runRandomCalls(t *testing.T, callers [][]randomCall, cfg client.PublisherConfig, settings ...string) map[string]string {
	node := gopushtest.Start(t, append(settings, "max_message_bytes = 1000", "max_key_bytes = 100", `log_level = "error"`,
		`namespace = [{prefix = "inbox:#", subscribe = "users"}, {prefix = "orders:#", subscribe = "users"}, {prefix = "live:", expire = "0s"}]`)...)
	forwarder := httputil.NewSingleHostReverseProxy(must(url.Parse(node.AdminURL)))
	forwarder.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := &faultyProxy{node: forwarder, faults: regexp.MustCompile(`(cancel|stall|lose)\d+_\d+`)}
	server := httptest.NewServer(proxy)
	defer server.Close()
	cfg.Addr, cfg.APIKey, cfg.Backoff = server.URL, node.APIKey, noPause
	publisher := must(client.NewPublisher(cfg))
	if cfg.Share == nil {
		publisher.AlwaysShare()
	}

	outcomes := make([][]string, len(callers))
	var running sync.WaitGroup
	for c, calls := range callers {
		running.Go(func() {
			for _, call := range calls {
				outcomes[c] = append(outcomes[c], proxy.push(t.Context(), publisher, call))
			}
		})
	}
	running.Wait()
	equal(t, "pushes have shared", proxy.shares.Load(), cfg.Share == nil)

	facts := map[string]string{}
	for c, calls := range callers {
		for i, call := range calls {
			facts[fmt.Sprintf("call %d of caller %d, to %.20q", i, c, call.key)] = outcomes[c][i]
			name := "the messages of " + call.key
			if _, isKnown := facts[name]; !isKnown {
				facts[name] = describeMessages(t, node, call.key)
			}
		}
	}
	return facts
}

// describeMessages returns what must not depend on the timing of concurrent callers.
func describeMessages(t *testing.T, node *gopushtest.Node, key string) (text string) {
	switch {
	case key == "same", key == "busy", strings.HasPrefix(key, "lose"), strings.HasPrefix(key, "stall"):
		return fmt.Sprint(must(node.Backend.KeyInfo(t.Context(), key)).Stored)
	case strings.HasPrefix(key, "own"):
		for _, m := range all(node.Backend.Messages(t.Context(), key, client.Range{})) {
			text += fmt.Sprintf("%s %q %v %q; ", m.Type, m.Payload(), m.Tags, m.Name)
		}
	}
	return text
}

func TestSharingChangesNoOutcome(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		setting  string
		retryFor time.Duration
	}{
		"a healthy store": {`store = "memory"`, time.Minute},
		"a full store":    {`min_free_bytes = "1PiB"`, time.Nanosecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// After a lost response, only a retry that succeeds tells a neighbor its outcome.
			callers := randomCalls(rand.New(rand.NewPCG(testenv.Seed(t), 0)), c.retryFor == time.Minute)
			alone := runRandomCalls(t, callers, client.PublisherConfig{RetryFor: c.retryFor, Share: new(false)}, c.setting)
			shared := runRandomCalls(t, callers, client.PublisherConfig{RetryFor: c.retryFor}, c.setting)
			for what, want := range alone {
				equal(t, what, shared[what], want)
			}
		})
	}
}
