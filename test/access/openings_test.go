package access

import (
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

func TestMarkersProtectOnlyKeysOfANamespace(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `[{"prefix":"inbox:","subscribe":"everybody"}]`)
	for key, isOpen := range map[string]bool{"other%2317": true, "$other": true, "inbox:a": true, "inbox:a%2317": false} {
		if got := n.RequestHeaders("GET", "/v1/sub/"+key).StatusCode; (got == http.StatusOK) != isOpen {
			t.Errorf("an anonymous subscription to %s gets the status %d", key, got)
		}
	}
}

func TestCountOfSubscribersNeedsTheRightToPresence(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--namespace", `[{"prefix":"nobody:","presence":"nobody"},{"prefix":"off:","presence":"off"},
		{"prefix":"all:","presence":"everybody"},{"prefix":"unset:","subscribe":"everybody"},
		{"prefix":"closed:","subscribe":"nobody","presence":"everybody"}]`)
	client := redis.NewClient(&redis.Options{Addr: n.Public[0], ReadTimeout: testkit.WaitTimeout})
	defer client.Close()
	for key, isAllowed := range map[string]bool{"nobody:1": false, "off:1": false, "closed:1": false, "all:1": true, "unset:1": true, "other": true} {
		for _, command := range []string{"NUMSUB", "SHARDNUMSUB"} {
			if err := client.Do(t.Context(), "PUBSUB", command, key).Err(); (err == nil) != isAllowed || err != nil && !strings.HasPrefix(err.Error(), "NOPERM") {
				t.Errorf("PUBSUB %s %s: %v, want allowed: %v", command, key, err, isAllowed)
			}
		}
	}
}

func TestPusherAppThatOpensKeysSaysSo(t *testing.T) {
	t.Parallel()
	const app, warning = "[[pusher]]\nid = '1'\nkey = 'k'\nsecret = 'a long secret of the app'\nprefix = 'chat:'\nresume = '1h'\n", "the clients of a Pusher app"
	n, reload := startWithConfig(t, "")
	reload(app)
	first := strings.Count(n.Stderr.String(), warning)
	reload(app + "client_events = true\n")
	second := strings.Count(n.Stderr.String(), warning)
	reload(app + "resume_from_id = true\n")
	if third := strings.Count(n.Stderr.String(), warning); first != 1 || second != first || third == second {
		t.Errorf("the log has %d, %d and %d warnings, want one for the app and more for resume_from_id", first, second, third)
	}
}

func TestPusherChannelsDoNotInheritPresence(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--pusher", `[{"id":"1","key":"k","secret":"a long secret of the app"}]`,
		"--namespace", `[{"prefix":"","presence":"everybody"},{"prefix":"pusher:1:open-","presence":"everybody"}]`)
	for key, isOpen := range map[string]bool{"other": true, "pusher:1:open-a": true, "pusher:1:a": false, "pusher:1:presence-a": false} {
		if got := testkit.DoHTTP(t, "GET", n.PublicURL("/v1/presence/"+key), ""); (got.Status == http.StatusOK) != isOpen {
			t.Errorf("an anonymous request for the members of %s gets %d %s", key, got.Status, got.Body)
		}
	}
}
