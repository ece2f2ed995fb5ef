package web_test

import (
	"context"
	"errors"
	"strings"
	"testing"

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
		warning       error
		isServed      bool
	}{
		{"UTF-8", postRequest("/signed", `"é"`), nil, true},
		{"another charset", postRequest("/signed", `"é"`, "Content-Type: application/json; charset=windows-1252"), nil, false},
		{"UTF-16", postRequest("/signed", utf16Quoted), nil, false},
		{"a warning", postRequest("/signed", "1"), errors.New("take care"), false},
	} {
		h := newFakeNode().withSignedRoute(web.Action{Pushes: []message.Push{{Key: "k"}}, Warning: tt.warning})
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
