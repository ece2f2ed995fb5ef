package backends

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/testenv"
)

// A failureCase is a call that meets a failure, and the outcome that every SDK must report.
type failureCase struct {
	name string
	call string // see callGo

	payloads []string // the messages of the call, all to one key; the default is one small message
	node     string   // "full", "cluster", "absent", or empty for a healthy node
	apiKey   string   // the default has all permissions
	proxy    []reply  // what a proxy does with each request; the last element repeats
	retries  bool     // the failure ends by itself, so the SDK gets the time for retries

	// want is "ok" or the code of the error. After a failed batch, the outcomes of the messages
	// follow.
	want   string
	stored int // the messages that the key has afterwards; checked for pushes
}

func failureCases() []failureCase {
	large := strings.Repeat("x", 2000)
	three, oneTooLarge := []string{"a", "b", "c"}, []string{"a", large, "c"}
	wrongKey := respond(401, `{"error":{"code":"api_key_wrong","message":"no"}}`)
	unavailable := respond(503, `{"error":{"code":"unavailable","message":"no"}}`)
	return []failureCase{
		{name: "no failure", call: "push", want: "ok", stored: 1},
		{name: "no failure", call: "batch", payloads: three, want: "ok", stored: 3},
		{name: "no failure", call: "write", want: "ok"},
		{name: "no failure", call: "ban", want: "ok"},

		{name: "a full disk", call: "push", node: "full", want: "unavailable"},
		{name: "a full disk", call: "batch", node: "full", payloads: three[:1], want: "unavailable: unavailable"},
		{name: "a full disk", call: "write", node: "full", want: "unavailable"},
		{name: "a failure after the stream was created", call: "write", proxy: []reply{forward, unavailable}, want: "unavailable"},

		{name: "a refused message", call: "push", payloads: []string{large}, want: "too_large"},
		{name: "a refused message", call: "batch", payloads: oneTooLarge, want: "too_large: ok too_large skipped", stored: 1},
		{name: "a missing stream", call: "append", want: "stream_not_found"},

		{name: "a lost response", call: "push", proxy: []reply{lose, forward}, retries: true, want: "ok", stored: 1},
		{name: "a lost response", call: "batch", payloads: three, proxy: []reply{lose, forward}, retries: true, want: "ok", stored: 3},
		{name: "a lost response", call: "write", proxy: []reply{forward, lose, forward}, retries: true, want: "ok"},
		{name: "a lost response", call: "unstored", proxy: []reply{lose, forward}, retries: true, want: "unknown"},
		{name: "a lost response", call: "append", proxy: []reply{lose, forward}, retries: true, want: "unknown"},
		{name: "only lost responses", call: "push", proxy: []reply{lose}, want: "unknown", stored: 1},
		{name: "only lost responses", call: "batch", payloads: three, proxy: []reply{lose}, want: "unknown: unknown unknown unknown", stored: 3},
		{name: "only lost responses", call: "ban", proxy: []reply{lose}, want: "unknown"},
		{name: "a lost response and a refused message", call: "batch", payloads: oneTooLarge[:2], proxy: []reply{lose, forward}, retries: true, want: "too_large: ok too_large", stored: 1},
		{name: "a lost response and a replaced API key", call: "push", proxy: []reply{lose, wrongKey}, retries: true, want: "unknown", stored: 1},
		{name: "a lost response and a proxy without a route", call: "push", proxy: []reply{lose, respond(404, "not found")}, retries: true, want: "unknown", stored: 1},

		{name: "a wrong API key", call: "push", apiKey: "wrong", want: "api_key_wrong"},
		{name: "a wrong API key", call: "batch", apiKey: "wrong", want: "api_key_wrong: api_key_wrong"},
		{name: "a wrong API key", call: "write", apiKey: "wrong", want: "api_key_wrong"},
		{name: "a missing permission", call: "ban", apiKey: pushKey, want: "api_key_rights"},
		{name: "a missing permission", call: "delete", apiKey: pushKey, want: "api_key_rights"},

		{name: "an unreachable node", call: "push", node: "absent", want: "unreachable"},
		{name: "an unreachable node", call: "batch", node: "absent", want: "unreachable: unreachable"},
		{name: "an unreachable node", call: "ban", node: "absent", want: "unreachable"},
		{name: "an error of a proxy", call: "push", proxy: []reply{respond(502, "<html>")}, want: "unknown"},
		{name: "a rate limit of a proxy", call: "push", proxy: []reply{respond(429, "<html>"), forward}, retries: true, want: "ok", stored: 1},
		{name: "another server", call: "push", proxy: []reply{respond(200, `{"ok":true}`)}, want: "bad_response"},
		{name: "another server", call: "batch", proxy: []reply{respond(200, `{"ok":true}`)}, want: "bad_response: bad_response"},
		{name: "another server", call: "ban", proxy: []reply{respond(200, "<html>")}, want: "bad_response"},

		{name: "a node that does not confirm", call: "ban", node: "cluster", retries: true, want: "missing n2"},
	}
}

// A reply handles one request to a proxy.
type reply func(w http.ResponseWriter, r *http.Request, node http.Handler)

func forward(w http.ResponseWriter, r *http.Request, node http.Handler) { node.ServeHTTP(w, r) }

func lose(_ http.ResponseWriter, r *http.Request, node http.Handler) {
	node.ServeHTTP(httptest.NewRecorder(), r)
	panic(http.ErrAbortHandler)
}

func respond(status int, body string) reply {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// startFailingProxy returns the URL of a proxy for the admin listener of n.
func startFailingProxy(t *testing.T, n *testkit.Node, replies []reply) string {
	node := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: n.Admin[0]})
	var requests atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		replies[min(int(requests.Add(1)), len(replies))-1](w, r, node)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// An sdkCall is the part of a failureCase that an SDK's program gets.
type sdkCall struct {
	Call     string   `json:"call"`
	URL      string   `json:"url"`
	APIKey   string   `json:"apiKey"`
	RetryFor float64  `json:"retryFor"` // in seconds
	Key      string   `json:"key"`      // also the ID of the user
	Payloads []string `json:"payloads"`
}

func TestSDKsAgreeOnFailures(t *testing.T) {
	t.Parallel()
	nodeJS, variables := needPackage(t), python.Variables(t)
	pythonPath := "../../bin/python/bin/python"
	sdks := map[string]func(*testing.T, []sdkCall) []string{
		"go":         runGoCalls,
		"javascript": callsThrough(nil, nodeJS, "testdata/failures.mjs"),
		"python":     callsThrough(variables, pythonPath, "testdata/failures.py", "blocking"),
		"asyncio":    callsThrough(variables, pythonPath, "testdata/failures.py", "asyncio"),
	}
	nodes, absent := startFailureNodes(t), "http://"+testenv.FreeAddress(t)

	for sdk, run := range sdks {
		t.Run(sdk, func(t *testing.T) {
			t.Parallel()
			cases := failureCases()
			calls := make([]sdkCall, len(cases))
			for i, c := range cases {
				call := sdkCall{Call: c.call, URL: absent, APIKey: cmp.Or(c.apiKey, apiKey), RetryFor: 0.001, Key: fmt.Sprint(sdk, i), Payloads: c.payloads}
				if c.proxy != nil {
					call.URL = startFailingProxy(t, nodes[c.node], c.proxy)
				} else if c.node != "absent" {
					call.URL = nodes[c.node].AdminURL("")
				}
				if c.retries {
					call.RetryFor = 60
				}
				if c.payloads == nil {
					call.Payloads = []string{"a"}
				}
				calls[i] = call
			}

			outcomes := run(t, calls)
			for i, c := range cases {
				if outcomes[i] != c.want {
					t.Errorf("%s with %s: the outcome is %q, want %q", c.call, c.name, outcomes[i], c.want)
				}
				if isPush := c.call == "push" || c.call == "batch"; isPush && c.node != "absent" {
					if got := countStored(t, nodes[c.node], calls[i].Key); got != c.stored {
						t.Errorf("%s with %s: %d messages are stored, want %d", c.call, c.name, got, c.stored)
					}
				}
			}
		})
	}
}

// startFailureNodes returns the nodes by the names that failureCase uses.
func startFailureNodes(t *testing.T) map[string]*testkit.Node {
	start := func(flags ...string) *testkit.Node {
		return testkit.StartNode(t, append(append(secretFlags(t), "--api-keys-on-loopback", "--max-message-bytes", "1000"), flags...)...)
	}
	// In a static list, a dead node stays missing until it returns.
	cluster := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: secretFlags(t)})
	cluster.Members[1].Node.Kill()
	return map[string]*testkit.Node{"": start(), "full": start("--min-free-bytes", "1PiB"), "cluster": cluster.Members[0].Node}
}

func countStored(t *testing.T, n *testkit.Node, key string) int {
	t.Helper()
	p, err := client.NewPublisher(client.PublisherConfig{Addr: n.AdminURL(""), APIKey: apiKey})
	if err != nil {
		t.Fatal(err)
	}
	info, err := p.KeyInfo(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return info.Stored
}

// callsThrough returns a function that passes calls to a program, and returns the outcomes that the
// program prints.
func callsThrough(variables []string, program string, args ...string) func(*testing.T, []sdkCall) []string {
	return func(t *testing.T, calls []sdkCall) []string {
		input, err := json.Marshal(calls)
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env, cmd.Stdin, cmd.Stderr = append(os.Environ(), variables...), bytes.NewReader(input), t.Output()
		out, err := cmd.Output()
		outcomes := strings.Split(strings.TrimSpace(string(out)), "\n")
		if err != nil || len(outcomes) != len(calls) {
			t.Fatalf("%s has printed %q (%v), want %d outcomes", args[0], outcomes, err, len(calls))
		}
		return outcomes
	}
}

func runGoCalls(t *testing.T, calls []sdkCall) (outcomes []string) {
	for _, c := range calls {
		p, err := client.NewPublisher(client.PublisherConfig{Addr: c.URL, APIKey: c.APIKey, RetryFor: time.Duration(c.RetryFor * float64(time.Second))})
		if err != nil {
			t.Fatal(err)
		}
		outcomes = append(outcomes, callGo(t.Context(), p, c))
	}
	return outcomes
}

// callGo makes a call, and returns its outcome. The programs in testdata do the same for the other
// SDKs.
func callGo(ctx context.Context, p *client.Publisher, c sdkCall) string {
	var err error
	switch c.Call {
	case "push":
		_, err = p.PushJSON(ctx, c.Key, c.Payloads[0])
	case "unstored":
		_, err = p.PushJSON(ctx, c.Key, c.Payloads[0], client.Expire(client.LiveOnly))
	case "batch":
		return pushBatchInGo(ctx, p, c)
	case "delete":
		_, err = p.DeleteAllMessages(ctx, c.Key)
	case "append":
		err = p.AppendToStream(ctx, c.Key, c.Payloads[0])
	case "write":
		var w *client.StreamWriter
		if w, err = p.CreateStream(ctx, c.Key, client.StreamConfig{}); err == nil {
			io.WriteString(w, c.Payloads[0]) // Close must report a failure too.
			err = w.Close()
		}
	case "ban":
		var done client.Disconnection
		if done, err = p.RevokeUser(ctx, c.Key); len(done.Missing) > 0 {
			return "missing " + strings.Join(done.Missing, " ")
		}
	}
	return goOutcome(err)
}

func pushBatchInGo(ctx context.Context, p *client.Publisher, c sdkCall) string {
	var pushes []client.Push
	for _, payload := range c.Payloads {
		pushes = append(pushes, client.Push{Key: c.Key, Payload: []byte(payload)})
	}
	results, err := p.PushAll(ctx, pushes)
	if err == nil {
		return "ok"
	}

	outcome := goOutcome(err) + ":"
	for i := range pushes {
		if results != nil { // Otherwise the whole request has failed.
			err = results[i].Err
		}
		outcome += " " + goOutcome(err)
	}
	return outcome
}

// goOutcome returns the code that the other SDKs have for err. Go returns the network's own errors.
func goOutcome(err error) string {
	refusal, isRefusal := errors.AsType[*client.Error](err)
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "unreachable"
	case strings.Contains(err.Error(), "not the gopush protocol"):
		return "bad_response"
	case !isRefusal, refusal.Unknown():
		return "unknown"
	}
	return cmp.Or(refusal.Code, "bad_response")
}
