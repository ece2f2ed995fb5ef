package hooks

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
)

// newClient returns a Client whose hooks are served by handler, each at the path of its name.
func newClient(t *testing.T, handler http.HandlerFunc) (*Client, Settings) {
	backend := httptest.NewServer(handler)
	t.Cleanup(backend.Close)
	s := Settings{Timeout: time.Minute, Forward: []string{"Cookie"}, SendMeta: true}
	for kind := range numKinds {
		s.URLs[kind] = backend.URL + "/" + kind.String()
	}
	return New(s, nil), s
}

func TestRequestsHaveCentrifugosFormat(t *testing.T) {
	t.Parallel()
	c, _ := newClient(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		io.WriteString(w, `{"result":{"data":`+string(body)+`}}`)
	})
	const start = `{"client":"c","transport":"sse","protocol":"json","encoding":`
	for data, want := range map[string]string{
		`{"a":"<"}`: start + `"json","user":"","method":"m","data":{"a":"<"},"meta":1}`,
		"\xff":      start + `"binary","user":"","method":"m","b64data":"/w==","meta":1}`,
	} {
		got, err := c.RPC(t.Context(), Caller{Client: "c", Transport: "sse", Meta: "1"}, "m", []byte(data))
		if err != nil || string(got) != want {
			t.Errorf("the request for %q is %s (%v), want %s", data, got, err, want)
		}
	}
}

func TestFailingHooksAreTemporaryErrors(t *testing.T) {
	t.Parallel()
	expectFailure := func(c *Client, what string) {
		t.Helper()
		_, err := c.Connect(t.Context(), Caller{}, ConnectRequest{})
		if !errors.Is(err, ErrFailed) || errors.Is(err, message.ErrToken) || strings.Contains(err.Error(), "127.0.0.1") {
			t.Errorf("%.60s: got %v, want ErrFailed without the address", what, err)
		}
	}
	for _, body := range []string{
		"", "null", "[]", "<html>", `{"result":`, `{"result":true}`, `{"detail":"no"}`, `{"error":"no"}`, `{"error":{}}`, `{"disconnect":{"code":7}}`,
		`{"result":{"user":{}}}`, `{"result":{"user":"` + strings.Repeat("u", 2000) + `"}}`, `{"result":{"channels":[""]}}`, `{"result":{"b64info":"!"}}`,
		`{"result":{}}` + strings.Repeat(" ", answerOverhead),
	} {
		c, _ := newClient(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
		expectFailure(c, body)
	}
	c, _ := newClient(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/connect" {
			http.Redirect(w, r, "/other", http.StatusTemporaryRedirect)
		}
		io.WriteString(w, `{"result":{}}`)
	})
	expectFailure(c, "a redirect")
	c, s := newClient(t, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	s.Timeout = 10 * time.Millisecond
	c.Use(s)
	expectFailure(c, "no answer")
	c, _ = newClient(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	expectFailure(c, "a closed connection")
}

func TestAnswersOfCommonLibrariesAreAccepted(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{
		`{"result":[]}`: "", `{"result":{"user":42,"subs":[],"expire_at":0},"error":null}`: "42",
		"\xef\xbb\xbf {\"result\":{\"user\":\"ü\",\"subs\":{\"a\":[]}}}\r\n": "ü",
	} {
		c, _ := newClient(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, body) })
		if got, err := c.Connect(t.Context(), Caller{}, ConnectRequest{}); err != nil || got.User != want {
			t.Errorf("%s: got the user %q (%v), want %q", body, got.User, err, want)
		}
	}
}

func TestHangingHookDelaysNoOtherHook(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{}, maxRequests)
	c, s := newClient(t, func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/rpc" {
			arrived <- struct{}{}
			<-r.Context().Done()
		}
		io.WriteString(w, `{"result":{}}`)
	})
	s.RPCURLs = map[string]string{"other:": s.URLs[RPC] + "-other"}
	c.Use(s)
	ctx, cancel := context.WithCancel(t.Context())
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	for range maxRequests {
		calls.Go(func() { c.RPC(ctx, Caller{}, "m", nil) })
		<-arrived
	}
	if _, err := c.Subscribe(t.Context(), Caller{}, SubscribeRequest{Key: "k"}); err != nil {
		t.Errorf("Subscribe while all slots of rpc are taken: %v", err)
	}
	if _, err := c.RPC(t.Context(), Caller{}, "other:m", nil); err != nil {
		t.Errorf("RPC to another URL while all slots of the first are taken: %v", err)
	}
}

func TestOnlyInternalErrorsOfTheBackendCountAsFailures(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]bool{`100,"temporary":true`: true, `503,"temporary":true`: true, `429,"temporary":true`: false, `403`: false} {
		c, _ := newClient(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"error":{"code":`+answer+`}}`) })
		for range minFailures {
			c.Connect(t.Context(), Caller{}, ConnectRequest{})
		}
		if err := c.Err(); (err != nil) != want {
			t.Errorf("after answers with the code %s, Err returns %v, want an error: %v", answer, err, want)
		}
	}
}

func TestCookiesOfOtherSitesAreNotForwarded(t *testing.T) {
	t.Parallel()
	c, s := newClient(t, nil)
	forwarded := func(origin string) Headers {
		return c.Forwarded(&http.Request{Host: "app.test:6969", Header: http.Header{"Cookie": {"a=1"}, "Origin": {origin}, "Other": {"x"}}})
	}
	for origin, want := range map[string]Headers{"": "Cookie:a=1", "https://app.test": "Cookie:a=1", "https://other.test": "", "null": ""} {
		if got := forwarded(origin); got != want {
			t.Errorf("Forwarded for the origin %q = %q, want %q", origin, got, want)
		}
	}
	s.ChecksOrigins = true
	c.Use(s)
	if forwarded("https://other.test") == "" {
		t.Error("the cookies of an allowed origin are not forwarded")
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add([]byte(`{"result":{"user":"1","b64info":"MQ","subs":{"a":{"override":{"presence":{"value":true}}}}}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		_ = parseAnswer(body, func(r *result) error {
			if r == nil {
				return nil
			}
			if c, err := r.connected(); err == nil && c.User != "" && message.CheckUser(c.User) != nil {
				t.Errorf("accepted the user %q", c.User)
			}
			return nil
		})
	})
}
