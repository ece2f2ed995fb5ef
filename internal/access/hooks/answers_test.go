package hooks

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/access/auth"
	"gopush/internal/base/fair"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// localBackend is a backend that needs no network. It answers every request with its fields.
type localBackend struct {
	status  int
	body    string
	err     error
	hangs   bool
	request string // the body of the last request
	header  http.Header
}

func (b *localBackend) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.hangs {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	if b.err != nil {
		return nil, b.err
	}
	request, err := io.ReadAll(r.Body)
	b.request, b.header = string(request), r.Header
	return &http.Response{StatusCode: b.status, Body: io.NopCloser(strings.NewReader(b.body))}, err
}

func answering(body string) *localBackend { return &localBackend{status: http.StatusOK, body: body} }

// newLocalClient returns a Client with the settings s, in which b serves all hooks.
func newLocalClient(b *localBackend, s Settings) *Client {
	s.Timeout = time.Minute
	for kind := range numKinds {
		s.URLs[kind] = "http://backend.invalid/"
	}
	c := New(s, nil)
	c.http.Transport = b
	return c
}

// ask calls a hook with an empty request.
func ask(ctx context.Context, c *Client, kind Kind, from Caller) (any, error) {
	switch kind {
	case Connect:
		return c.Connect(ctx, from, ConnectRequest{})
	case Refresh:
		return c.Refresh(ctx, from)
	case Subscribe:
		return c.Subscribe(ctx, from, SubscribeRequest{})
	case SubRefresh:
		return c.SubRefresh(ctx, from, "")
	case Publish:
		return c.Publish(ctx, from, "", nil)
	}
	return c.RPC(ctx, from, "", nil)
}

func TestResultsOfAllHooksAreRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().Unix()
		for _, tt := range []struct {
			kind Kind
			body string
			want any
		}{
			{Connect, `{"result":{"b64info":"WzEsIDJd","data":null,"meta":[1, 2]}}`, Connected{IssuedAt: now, Info: []byte("[1,2]"), Meta: []byte("[1,2]")}},
			{Connect, `{"result":{"subs":{"a":{"b64data":"/w"}}}}`, Connected{IssuedAt: now, Channels: []string{"a"}, Subs: map[string]auth.Options{"a": {Data: []byte("\xff")}}}},
			{Refresh, `{}`, Refreshed{Expired: true}},
			{Refresh, `{"result":null}`, Refreshed{Expired: true}},
			{Refresh, `{"result":{"expired":true}}`, Refreshed{Expired: true}},
			{Refresh, `{"result":{"expire_at":5}}`, Refreshed{Expired: true, Expires: time.Unix(5, 0)}},
			{SubRefresh, `{"result":{"expire_at":1896073200}}`, Refreshed{Expires: time.Unix(1896073200, 0)}},
			{Subscribe, `{"result":{"allow":["pub"]}}`, Subscribed{Allow: auth.Allow{Publish: true}}},
			{Publish, `{"result":{"tags":{},"skip_history":true}}`, Published{Tags: map[string]string{}, SkipHistory: true}},
			{Publish, `{"result":{"version":7}}`, Published{Version: 7}},
		} {
			got, err := ask(t.Context(), newLocalClient(answering(tt.body), Settings{}), tt.kind, Caller{})
			if diff := cmp.Diff(tt.want, got); err != nil || diff != "" {
				t.Errorf("the %v hook answers %s: %v (-want +got):\n%s", tt.kind, tt.body, err, diff)
			}
		}
	})
}

func TestInvalidAnswersAreExplained(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		kind       Kind
		body, want string
	}{
		{Connect, "{\"result\":{\"user\":\"\xff\"}}", "not UTF-8"},
		{Connect, "\xff\xfe{", "not UTF-8"},
		{Connect, "\xef\xbb\xbf{\"result\":{\"user\":\"\xff\"}}", "not UTF-8"},
		{Connect, `{"disconnect":{"code":5000}}`, "not between"},
		{Connect, `{"result":{"user":"app"},"error":null}`, "Pusher app"},
		{Connect, `{"result":{"user":"ann","expire_at":5,"b64data":"!"}}`, "b64data is not"},
		{Connect, `{"result":{"b64info":"MTIz!"}}`, "b64info is not"},
		{Connect, `{"result":{"b64info":"ew"}}`, "b64info is not"},
		{Connect, `{"result":{"b64info":"Iv8i"}}`, "b64info is not"},
		{Connect, `{"result":{"meta":"` + strings.Repeat("m", maxInfoBytes) + `"}}`, "its meta has"},
		{Connect, `{"result":{"subs":{"a":""}}}`, "cannot unmarshal"},
		{Subscribe, `{}`, "none of the members"},
		{Subscribe, `{"result":{"expire_at":5,"b64data":"!"}}`, "b64data is not"},
		{Publish, `{}`, "none of the members"},
		{Publish, `{"result":{"version":"a"}}`, "not a whole number"},
		{Publish, `{"result":{"version_epoch":"` + strings.Repeat("e", message.MaxIdemKeyBytes+1) + `"}}`, "version_epoch has more"},
		{RPC, `{}`, "none of the members"},
	} {
		c := newLocalClient(answering(tt.body), Settings{})
		c.IsAppUser = func(user string) bool { return user == "app" }
		_, err := ask(t.Context(), c, tt.kind, Caller{})
		if f, ok := errors.AsType[*failure](err); !ok || !strings.Contains(f.detail.Error(), tt.want) {
			t.Errorf("the %v hook answers %.60s: got %#v, want a failure with %q", tt.kind, tt.body, err, tt.want)
		}
	}
}

func TestRefusalSaysWhetherTheClientMayTryAgain(t *testing.T) {
	t.Parallel()
	expired := Refusal{Code: 110, Text: "expired"}
	for _, tt := range []struct {
		kind Kind
		body string
		want Refusal
	}{
		{Connect, `{}`, Refusal{Code: 3501, Text: "bad request", Disconnect: true}},
		{Connect, `{"result":{"expire_at":5}}`, expired},
		{Subscribe, `{"result":{"expire_at":5}}`, expired},
		{RPC, `{"error":{"code":429,"temporary":true}}`, Refusal{Code: 429, Temporary: true}},
		{RPC, `{"disconnect":{"code":2999}}`, Refusal{Code: 2999, Disconnect: true, Temporary: true}},
		{RPC, `{"disconnect":{"code":4499}}`, Refusal{Code: 4499, Disconnect: true, Temporary: true}},
		{RPC, `{"disconnect":{"code":4500}}`, Refusal{Code: 4500, Disconnect: true}},
	} {
		c := newLocalClient(answering(tt.body), Settings{})
		c.IsAppUser = func(string) bool { return false }
		_, err := ask(t.Context(), c, tt.kind, Caller{})
		if got, ok := errors.AsType[*Refusal](err); !ok || *got != tt.want {
			t.Errorf("the %v hook answers %s: got %#v, want %#v", tt.kind, tt.body, err, tt.want)
		}
		if errors.Is(err, message.ErrToken) == tt.want.Temporary || errors.Is(err, ErrFailed) {
			t.Errorf("the %v hook answers %s: the error %v must match only ErrToken, and only if it is final", tt.kind, tt.body, err)
		}
	}
}

func TestEmptyAnswerAdmitsAnAnonymousClientOnRequest(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{`{}`: "", `{"result":{"user":"ann"}}`: "ann"} {
		c := newLocalClient(answering(body), Settings{AdmitsByDefault: true})
		c.IsAppUser = func(string) bool { return false }
		if got, err := c.Connect(t.Context(), Caller{}, ConnectRequest{}); err != nil || got.User != want {
			t.Errorf("%s: got the user %q (%v), want %q", body, got.User, err, want)
		}
	}
}

func TestSettingsAndDataChooseTheFormOfARequest(t *testing.T) {
	t.Parallel()
	const start = `{"client":"","transport":"","protocol":"json","encoding":`
	for _, tt := range []struct {
		settings         Settings
		meta, data, want string
	}{
		{Settings{}, "1", "", `"json"}`},
		{Settings{SendMeta: true}, "", "1", `"json","data":1}`},
		{Settings{Binary: true}, "", "1", `"binary","b64data":"MQ=="}`},
		{Settings{}, "", "{", `"binary","b64data":"ew=="}`},
		{Settings{}, "", "\"\xff\"", `"binary","b64data":"Iv8i"}`},
	} {
		b := answering(`{"result":{}}`)
		_, err := newLocalClient(b, tt.settings).Connect(t.Context(), Caller{Meta: tt.meta, Headers: "A:1\nA:2"}, ConnectRequest{Data: []byte(tt.data)})
		if got := strings.TrimSpace(b.request); err != nil || got != start+tt.want {
			t.Errorf("the request for %q is %s (%v), want %s", tt.data, got, err, start+tt.want)
		}
		if got := b.header.Values("A"); len(got) != 2 {
			t.Errorf("the forwarded header has the values %q, want two", got)
		}
	}
}

func TestLongestPrefixOfAMethodChoosesItsHook(t *testing.T) {
	t.Parallel()
	separated := namespace.New(namespace.Defaults{Separator: ":"})
	common := Settings{URLs: [numKinds]string{RPC: "common"}, Namespaces: separated}
	byPrefix := Settings{RPCURLs: map[string]string{"a:": "short", "a:b": "long", "a:bc": ""}, Namespaces: separated}
	for _, tt := range []struct {
		settings     Settings
		method, want string
		wantErr      error
	}{
		{common, "m", "common", nil},
		{common, "unknown:m", "", ErrMethod},
		{byPrefix, "unknown:m", "", ErrMethod},
		{byPrefix, "a:m", "short", nil},
		{byPrefix, "a:b", "long", nil},
		{byPrefix, "a:bc", "", ErrNotSet},
		{byPrefix, "m", "", ErrNotSet},
		{Settings{Namespaces: separated}, "unknown:m", "", ErrNotSet},
	} {
		for range 50 { // The order of a map must not matter.
			if got, err := tt.settings.rpcURL(tt.method); got != tt.want || !errors.Is(err, tt.wantErr) {
				t.Fatalf("rpcURL(%q) = %q, %v, want %q, %v", tt.method, got, err, tt.want, tt.wantErr)
			}
		}
	}
}

func TestMissingHookIsNeitherCalledNorReported(t *testing.T) {
	t.Parallel()
	for _, c := range []*Client{nil, New(Settings{Forward: []string{"A"}}, nil)} {
		if c.Has(Connect) {
			t.Error("Has reports a hook that is not set")
		}
		if got := c.Forwarded(&http.Request{Header: http.Header{"A": {"1"}}}); got != "" {
			t.Errorf("without hooks, Forwarded = %q", got)
		}
	}

	c := New(Settings{}, nil)
	for range minFailures {
		if _, err := ask(t.Context(), c, RPC, Caller{}); err == nil || !strings.Contains(err.Error(), "is not set") {
			t.Errorf("RPC = %v, want the missing hook named", err)
		}
	}
	if err := c.Err(); err != nil {
		t.Errorf("Err = %v", err)
	}
}

// countedResult returns the label "result" of the first kind of call that c has counted.
func countedResult(t *testing.T, c *Client) string {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(c.metrics.calls)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range families[0].GetMetric() {
		if m.GetCounter().GetValue() > 0 {
			return m.GetLabel()[1].GetValue()
		}
	}
	return ""
}

func TestEachOutcomeIsCountedLoggedAndReported(t *testing.T) {
	for _, tt := range []struct {
		backend *localBackend
		result  string
		log     string // the only line of the log has this text
		alert   string
	}{
		{answering(`{"result":{}}`), resultOK, "", ""},
		{answering(`{"result":{"expire_at":60}}`), resultOK, "looks like a duration", ""},
		{answering(`{"error":{"code":500}}`), resultRefused, "", ""},
		{answering(`{"error":{}}`), resultBadAnswer, "has no code", "invalid answer"},
		{&localBackend{status: 404}, resultStatus, "status 404", "status 404"},
		{&localBackend{hangs: true}, resultTimeout, "did not answer", "did not answer"},
		{&localBackend{err: errors.New("no route")}, resultUnreachable, "no route", "cannot be reached: no route"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			c := newLocalClient(tt.backend, Settings{})
			c.log, c.settings.Load().Timeout = slog.New(slog.NewTextHandler(&log, nil)), time.Millisecond
			for range minFailures {
				ask(t.Context(), c, RPC, Caller{})
			}

			if got := countedResult(t, c); got != tt.result {
				t.Errorf("%+v counts as %q, want %q", tt.backend, got, tt.result)
			}
			wantOneLine(t, log.String(), tt.log)
			if err := c.Err(); (err == nil) != (tt.alert == "") || err != nil && !strings.Contains(err.Error(), tt.alert) {
				t.Errorf("after %+v, Err = %v, want %q", tt.backend, err, tt.alert)
			}
			if err := c.RefreshErr(); err != nil {
				t.Errorf("after calls of another hook, RefreshErr = %v", err)
			}
		})
	}
}

// wantOneLine checks that log is one line with the given text, or is empty if that text is.
func wantOneLine(t *testing.T, log, text string) {
	t.Helper()
	if !strings.Contains(log, text) || strings.Count(log, "\n") != min(len(text), 1) {
		t.Errorf("the log is %q, want only %q", log, text)
	}
}

func TestCancelledCallsSayNothingAboutTheBackend(t *testing.T) {
	t.Parallel()
	c := newLocalClient(&localBackend{hangs: true}, Settings{})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for range minFailures {
		ask(cancelled, c, RPC, Caller{})
	}
	if err := c.Err(); err != nil {
		t.Errorf("Err = %v", err)
	}
}

func TestOnlyTheStatuses401And403AreUnauthorized(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]bool{401: true, 403: true, 500: false} {
		_, err := ask(t.Context(), newLocalClient(&localBackend{status: status}, Settings{}), RPC, Caller{})
		if got := errors.Is(err, ErrUnauthorized); got != want {
			t.Errorf("the status %d matches ErrUnauthorized: %t, want %t", status, got, want)
		}
	}
}

func TestCrashSaysWhenAnotherUserWasServed(t *testing.T) {
	valid, final, temporary := `{"result":{}}`, `{"error":{"code":403}}`, `{"error":{"code":429,"temporary":true}}`
	for _, tt := range []struct {
		kind       Kind
		user, body string // of the call before the crash for the user "ann"
		isServed   bool
	}{
		{Refresh, "bob", valid, true},
		{SubRefresh, "bob", final, true},
		{Refresh, "bob", temporary, false},
		{Refresh, "ann", valid, false},
		{RPC, "bob", valid, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := answering(tt.body)
			c := newLocalClient(b, Settings{})
			ask(t.Context(), c, tt.kind, Caller{User: tt.user})
			b.status = http.StatusInternalServerError
			_, err := ask(t.Context(), c, tt.kind, Caller{User: "ann"})
			if crash := CrashOf(err); crash == nil || crash.OthersServedAt.Equal(time.Now()) != tt.isServed {
				t.Errorf("%+v: the crash is %#v", tt, crash)
			}
		})
	}
}

func TestCallsBeyondTheLimitsAreOverloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLocalClient(answering(`{"result":{}}`), Settings{})
		q, busy, other := c.hooks[RPC].queueOf(c.settings.Load().URLs[RPC]), fair.Address{1}, fair.Address{2}
		wantOverloaded := func(when string, from fair.Address, want bool) {
			t.Helper()
			_, err := ask(t.Context(), c, RPC, Caller{Address: from})
			if f, ok := errors.AsType[*failure](err); (ok && f.result == resultOverloaded) != want {
				t.Errorf("%s: RPC = %v, want it overloaded: %t", when, err, want)
			}
		}

		for range maxPending * 3 / 4 {
			q.enter(busy)
		}
		wantOverloaded("an address has three quarters", busy, true)
		wantOverloaded("another address has three quarters", other, false)
		if n := len(q.byAddress); n != 1 {
			t.Errorf("the queue counts %d addresses, want only the one with calls", n)
		}

		for range maxPending / 4 {
			q.enter(other)
		}
		wantOverloaded("the queue is full", other, true)

		q.leave(other)
		if err := q.slots.Acquire(t.Context(), other, maxRequests); err != nil {
			t.Fatal(err)
		}
		wantOverloaded("no slot becomes free", other, true)
	})
}

func TestOnlyCookiesOfOtherSitesAreWithheldWithOneWarning(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	c := newLocalClient(nil, Settings{Forward: []string{"Cookie", "Other"}})
	c.log = slog.New(slog.NewTextHandler(&log, nil))
	if got := c.Forwarded(&http.Request{Header: http.Header{"Origin": {"null"}, "Other": {"x"}}}); got != "Other:x" {
		t.Errorf("Forwarded = %q, want the other header", got)
	}
	wantOneLine(t, log.String(), "")

	for _, origin := range []string{"null", "http://%"} {
		if got := c.Forwarded(&http.Request{Header: http.Header{"Origin": {origin}, "Cookie": {"a=1"}}}); got != "" {
			t.Errorf("Forwarded for the origin %q = %q", origin, got)
		}
	}
	wantOneLine(t, log.String(), "allowed_origins")
}
