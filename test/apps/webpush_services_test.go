package apps

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestWebPushStaysWithinTheLimitsOfServices(t *testing.T) {
	t.Parallel()
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, webPushFlags(s, "--webpush.ttl", "0s")...)
	ann := signUserJWT(t, "ann")
	chrome, android := s.NewBrowserAt("/fcm/send/"), subscribeWebPush(n, s, ann, "k")
	sendWebPushRequest(n, "POST", "k", ann, chrome.JSON(), 200, "")
	s.RespondWith(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(android.Endpoint, r.URL.Path) && r.ContentLength > 2900 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	})
	id := pushAndWake(n, "k", `"`+strings.Repeat("x", 3300)+`"`)
	if got, want := android.Await(2)[1], fmt.Sprintf(`{"key":"k","id":%q}`, id); got.Text != want || got.Header.Get("Topic") == "" {
		t.Errorf("after the status 413, the browser gets %.100s with the headers %v, want %s and a topic", got.Text, got.Header, want)
	}
	if got := chrome.Await(1)[0]; got.Msg == nil || got.Header["Topic"] != nil || got.Header.Get("TTL") != "1" {
		t.Errorf("FCM gets %.100s with the headers %v, want the payload, no topic and a TTL of 1", got.Text, got.Header)
	}
}

func TestWebPushReportsTheReasonOfAService(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, webPushFlags(s)...)
	for range 3 {
		subscribeWebPush(n, s, signUserJWT(t, "ann"), "k")
	}
	s.RespondWith(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = io.WriteString(w, `{"reason":"BadJwtToken for `+r.URL.Path+`"}`)
	})
	id := pushAndWake(n, "k", "1")
	n.ExpectProblems("webpush_fails")
	const want = "BadJwtToken for /push/…"
	for place, read := range map[string]func() string{
		"the log":    n.Stderr.String,
		"the status": func() string { return testkit.DoHTTP(t, "GET", n.AdminURL("/v1/status"), "").Body },
		"gopush why": func() string { return n.Why("k", id).Text },
	} {
		if !testkit.Poll(func() bool { return strings.Contains(read(), want) }) {
			t.Errorf("%s lacks %q: %s", place, want, read())
		}
	}
}
