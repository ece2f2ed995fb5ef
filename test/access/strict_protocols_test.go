package access

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// Message IDs can be ahead of the clock, for example after a crash. A stream that began at the
// current time would then get messages that were pushed before it.
func TestResumeHidesOldMessagesWithFutureIDs(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `namespace = [{prefix = "", subscribe = "everybody", history = "nobody", resume = "history"}]`)
	id := fmt.Sprint(time.Now().Add(10*time.Minute).UnixMilli(), "-0")
	expectContains(t, "the reply to XADD", n.AskRedis("XADD", "room", id, "msg", `"old"`), id)
	live := testkit.OpenStream(t, n.Public[0], "/v1/sub/room")
	n.Push("room", `"new"`, "")
	live.Expect("room", `"new"`)
}

func TestStrictRulesHoldOverHTTP(t *testing.T) {
	t.Parallel()
	const withheld = `{"force_recovery":{"value":false}}`
	backend := startBackend(t, func(string, string) string { return `{"result":{"override":` + withheld + `}}` })
	n, _ := startWithConfig(t, fmt.Sprintf(`client_tokens = "checked"
		hooks.subscribe = %q
		namespace = [
			{prefix = "", subscribe = "token", history = "nobody", resume = "always"},
			{prefix = "hook:", subscribe = "backend"},
			{prefix = "requested:", resume = "requested"},
		]`, backend))
	resuming := []string{"/v1/sub/%s?after=0&token=%s", "/v1/stream/%s?offset=-1&token=%s"}
	for _, test := range []struct {
		key    string
		claims claims
		paths  []string
		want   string
	}{
		{"k", claims{"channel": "k", "override": json.RawMessage(withheld)}, resuming, "resume"},
		{"hook:k", claims{"sub": "42"}, resuming, "resume"},
		{"requested:k", claims{"sub": "42", "channels": []string{"requested:k"}}, resuming[1:], "resume"},
		{"k", claims{"channel": "k", "client": "other"}, resuming, "token"},
	} {
		for _, path := range test.paths {
			r := testkit.DoHTTP(t, "GET", n.PublicURL(fmt.Sprintf(path, test.key, sign(t, test.claims))), "")
			if r.Status != http.StatusForbidden || !strings.Contains(r.Body, test.want) {
				t.Errorf("GET %s with %v answers %d %s, want 403 and %q", path, test.claims, r.Status, r.Body, test.want)
			}
		}
	}
}

func TestDefaultHistoryDoesNotOpenReservedKeys(t *testing.T) {
	t.Parallel()
	n, _ := startWithConfig(t, `namespace = [{prefix = "", subscribe = "users", subscribe_markers = "$#"}]`)
	c := connectAs(t, n, "7")
	expectOutcome(t, "another user's key", c.try("inbox#42", "history"), "103")
	expectOutcome(t, "a private key", c.try("$private", "history"), "103")
	expectOutcome(t, "the user's own key", c.try("inbox#7", "subscribe", "history"), "ok ok")
}
