package apps

import (
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/testkit"
)

func TestBurstKeepsAMoreUrgentMessage(t *testing.T) {
	t.Parallel()
	n := startPhoneNode(t, "--namespace", `[{"prefix":"all#","inbox":true,"expire":"24h","wake_after":"1h"}]`)
	for user, option := range map[string]string{"ada": "", "ben": `,"wake_after":600`} {
		phone := n.newPhone("ios", user)
		code := fmt.Sprintf(`{"key":"all#%s","payload":"code","wake_after":1}`, user)
		like := fmt.Sprintf(`,{"key":"all#%s","payload":"like"%s}`, user, option)
		n.admin("POST", "/v1/push", `{"messages":[`+code+strings.Repeat(like, 5)+`]}`, "")
		n.awaitScreen(phone, "code")
	}
}

func TestUndeclaredCategoryGetsAWarning(t *testing.T) {
	t.Parallel()
	n := startReleasedInboxNode(t)
	for key, want := range map[string]bool{
		"inbox:orders#42": true, "inbox:likes#42": false, "inbox:#42": false, "inbox:team#1,2": false, "news:all": false, "chat#42": false,
	} {
		single := n.admin("POST", "/v1/push/"+strings.ReplaceAll(key, "#", "%23"), "1", "")
		batch := n.admin("POST", "/v1/push", `{"messages":[{"key":"`+key+`","payload":1}]}`, "")
		for _, got := range []string{single, batch} {
			if strings.Contains(got, "has no namespace") != want {
				t.Errorf("a push to %s gets %s, want a warning: %v", key, got, want)
			}
		}
	}
}

func TestPathThatIsCutOffGetsAHint(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	n.send("DELETE", n.AdminURL("/v1/keys/inbox:#ada/scheduled"), "", 405, "%23")
	n.send("POST", n.AdminURL("/v1/keys/inbox:orders#ada/inbox"), "", 405, "%23")
	n.send("POST", n.AdminURL("/v1/keys/news:all"), "", 405, "takes GET; this is an admin listener")
}

// A message with an ID from before the erasure stands in for one that an interrupted erasure left.
func TestWhyPointsOutAnUnfinishedErasure(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	n.admin("DELETE", "/v1/users/ada", "", "")
	id := message.FormatID(message.IDAt(time.Now().Add(-time.Hour).Truncate(time.Second)))
	keys := []string{"inbox:#ada", "inbox:undeclared#ada"}
	path := func(key string) string { return "/v1/why?id=" + id + "&key=" + url.QueryEscape(key) }
	for _, key := range keys {
		n.AskRedis("XADD", key, id, "msg", "1")
		n.admin("GET", path(key), "", "has not finished, because this message is still stored")
	}

	n.admin("DELETE", "/v1/users/ada", "", "")
	for _, key := range keys {
		if got := n.admin("GET", path(key), "", "deleted when the user was erased"); strings.Contains(got, "has not finished") {
			t.Errorf("the answer for %s doubts a complete erasure: %s", key, got)
		}
	}
}

func TestWhyDoesNotGuessAfterAnErasure(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	phone := n.newPhone("ios", "ada", "news:all")
	ids := map[string]string{"inbox:likes#ada": n.wake("inbox:likes#ada", "like"), "news:all": n.wake("news:all", "news")}
	n.awaitScreen(phone, "like", "news")
	// A later revocation takes the place of the erasure's.
	for _, path := range []string{"/v1/users/ada", "/v1/users/ada/tokens"} {
		n.admin("DELETE", path, "", "")
		for key, id := range ids {
			n.admin("GET", "/v1/why?user=ada&id="+id+"&key="+strings.ReplaceAll(key, "#", "%23"), "", "the user was erased")
		}
		if got := n.awaitStory("ada", `"erased":"`); strings.Contains(got, "expired") || strings.Contains(got, "no phone was notified") {
			t.Errorf("the report guesses: %s", got)
		}
	}
	if out, errs, _ := testkit.RunCommand(t, "", "why", "--user", "ada", "--admin", n.Admin[0]); !strings.Contains(out, "was erased") {
		t.Errorf("gopush why prints %q and %q, want the erasure", out, errs)
	}
	n.wake("inbox:#ada", "later")
	if got := n.awaitStory("ada", "because the user was banned"); strings.Contains(got, "has not finished") {
		t.Errorf("the report doubts a complete erasure: %s", got)
	}
}
