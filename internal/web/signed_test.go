package web_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/message"
	"gopush/internal/web"
	"gopush/internal/wire/http1"
)

// withSignedRoute returns a public listener of n on which each POST /signed asks for action.
func (n *fakeNode) withSignedRoute(action web.Action) *web.PublicHandler {
	n.Streams = []web.Route{{Pattern: "POST /signed", Signed: func(*web.SignedRequest) (web.SignedHandler, error) {
		return func([]byte) (web.Action, error) { return action, nil }, nil
	}}}
	return web.Public(n.Config)
}

// An event loop neither converts a body to UTF-8 nor adds a warning to a response.
func TestLoopServesOnlyPlainSignedPushes(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, request string
		action        web.Action
		isServed      bool
	}{
		{"UTF-8", postRequest("/signed", `"é"`), web.Action{}, true},
		{"declared UTF-8", postRequest("/signed", `"é"`, "Content-Type: application/json; charset=UTF-8"), web.Action{}, true},
		{"another charset", postRequest("/signed", `"é"`, "Content-Type: application/json; charset=windows-1252"), web.Action{}, false},
		{"UTF-16", postRequest("/signed", utf16Quoted), web.Action{}, false},
		{"a warning", postRequest("/signed", "1"), web.Action{Warning: errors.New("take care")}, false},
		{"its own response", postRequest("/signed", "1"), web.Action{Respond: func(context.Context) (any, error) { return 1, nil }}, false},
	} {
		tt.action.Pushes = []message.Push{{Key: "k"}}
		h := newFakeNode().withSignedRoute(tt.action)
		var r http1.Request
		http1.Parse(&r, []byte(tt.request), http1.Limits{MaxHeaderBytes: 1 << 10, MaxBodyBytes: 1 << 10})
		if pushes, _ := h.SignedPushes(loopback.classifyCaller("127.0.0.1:5"), "127.0.0.1:5")(&r); (pushes != nil) != tt.isServed {
			t.Errorf("%s: the loop pushes %v, want a push: %v", tt.name, pushes, tt.isServed)
		}
	}
}

func TestSignedPushFailures(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		keys       string
		status     int
		code, text string
	}{
		{"away", 503, "unavailable", "nothing was stored"},
		{"k away", 503, "unavailable", "1 of 2 messages were sent"},
		{"k broken", 500, "internal", "the log of the node has it"},
	} {
		action := web.Action{Warning: errors.New("take care")}
		for key := range strings.FieldsSeq(tt.keys) {
			action.Pushes = append(action.Pushes, message.Push{Key: key})
		}
		w := doRequest(newMeteredNode().withSignedRoute(action), "POST", "/signed", "1")
		wantError(t, w, "a signed push to "+tt.keys, tt.status, tt.code, tt.text)
	}
}

func TestSignedActionIsAuditedOnlyIfItSucceeds(t *testing.T) {
	t.Parallel()
	for _, err := range []error{nil, message.ErrUnavailable} {
		n, isAudited := newFakeNode(), false
		n.RecordAction = func(auditlog.Action) { isAudited = true }
		respond := func(context.Context) (any, error) { return struct{}{}, err }

		doRequest(n.withSignedRoute(web.Action{Respond: respond, Audit: &auditlog.Action{Name: "kick"}}), "POST", "/signed", "1")

		if isAudited != (err == nil) {
			t.Errorf("after the error %v, the action is audited: %v", err, isAudited)
		}
	}
}

func TestAuditSaysThatProxyHidesTheAddress(t *testing.T) {
	t.Parallel()
	n, address := newFakeNode(), ""
	n.settings.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
	n.RecordAction = func(a auditlog.Action) { address = a.Address }
	respond := func(context.Context) (any, error) { return struct{}{}, nil }

	doRequest(n.withSignedRoute(web.Action{Respond: respond, Audit: &auditlog.Action{Name: "kick"}}), "POST", "/signed", "1", "X-Forwarded-For: unknown")

	if address != "unknown" {
		t.Errorf("the audited address is %q, want unknown", address)
	}
}

func TestSignedGETMayHaveNoBody(t *testing.T) {
	t.Parallel()
	n := newFakeNode()
	n.Streams = []web.Route{{Pattern: "GET /signed", Signed: func(*web.SignedRequest) (web.SignedHandler, error) {
		return func([]byte) (web.Action, error) { return web.Action{}, nil }, nil
	}}}
	wantError(t, doRequest(web.Public(n.Config), "GET", "/signed", "1"), "GET with a body", 413, "too_large")
}

// busyError is a web.Refusal with the given retry time.
type busyError time.Duration

func (busyError) Error() string { return "the node is busy" }

func (e busyError) Refused() (status int, code string, retryAfter time.Duration) {
	return 429, "busy", time.Duration(e)
}

func TestRetryTimeOfRefusalIsRoundedUp(t *testing.T) {
	t.Parallel()
	for wait, want := range map[time.Duration]string{0: "", 1100 * time.Millisecond: "2"} {
		refuse := func(context.Context) (any, error) { return nil, busyError(wait) }
		w := doRequest(newFakeNode().withSignedRoute(web.Action{Respond: refuse}), "POST", "/signed", "1")
		if got := w.Header().Get("Retry-After"); w.Code != 429 || got != want {
			t.Errorf("a refusal for %v = %d with Retry-After %q, want 429 with %q", wait, w.Code, got, want)
		}
	}
}

func TestSignedBodyIsConvertedToUTF8(t *testing.T) {
	t.Parallel()
	if text, warning := new(web.SignedRequest).DecodeText([]byte(utf16Quoted)); string(text) != `"é"` || warning != nil {
		t.Errorf("DecodeText(%q) = %q, %v; want the text in UTF-8", utf16Quoted, text, warning)
	}
}
