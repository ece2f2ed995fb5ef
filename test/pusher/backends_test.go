package pusher

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func TestErasureDeletesTheChannelOfAPusherUser(t *testing.T) {
	t.Parallel()
	n := startApp(t, `resume = "1h"`)
	push(n, "#server-to-user-7", "1")
	push(n, "#server-to-user-8", "1")
	callUserRoute(n, "DELETE", "7", "")
	for id, want := range map[string]int{"7": 0, "8": 1} {
		if got := n.StoredMessages(appPrefix + "#server-to-user-" + id); len(got) != want {
			t.Errorf("the channel of user %s has the messages %v, want %d", id, got, want)
		}
	}
}

func TestWhyNamesTheErasureOfAPusherUser(t *testing.T) {
	t.Parallel()
	n := startApp(t, `resume = "1h"`)
	key := appPrefix + "#server-to-user-7"
	id := fmt.Sprintf("%d-0", time.Now().Add(-time.Minute).UnixMilli())
	n.AskRedis("XADD", key, id, "msg", "1")
	callUserRoute(n, "DELETE", "7", "")
	answer := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?id="+id+"&key="+url.QueryEscape(key)), "").Body
	if want := "deleted when the user was erased"; !strings.Contains(answer, want) {
		t.Errorf("the answer is %s, want %q", answer, want)
	}
}

func TestFailingBackendsAreProblems(t *testing.T) {
	t.Parallel()
	backend := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(backend.Close)
	config := appConfig(fmt.Sprintf("webhook_url = %q", backend.URL), `webhook_events = ["channel_occupied", "cache_miss"]`)
	n := testkit.StartNode(t, append(configFlags(t, config), "--hooks.connect", backend.URL)...)
	connect(t, n, "").subscribe("orders")
	for range 3 {
		n.CentrifugeConnectReply("")
	}
	n.ExpectProblems("hook_fails", "pusher_webhook_fails")
}
