package apps

import (
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// awaitStory waits until the report about the notifications of user contains want, and returns it.
func (n phoneNode) awaitStory(user, want string) (got string) {
	n.T.Helper()
	if !testkit.Poll(func() bool {
		got = n.admin("GET", "/v1/users/"+user+"/notifications", "", "")
		return strings.Contains(got, want)
	}) {
		n.T.Fatalf("the notifications of %s are %s, want %q", user, got, want)
	}
	return got
}

func TestSupportLearnsWhyAReminderDidNotArrive(t *testing.T) {
	t.Parallel()
	n := startInboxNode(t)
	phones, ids := map[string]mockPhone{}, map[string]string{}
	cases := []struct{ user, query, want string }{
		{"notified", "", "Not seen; the push service accepted it for the phone"},
		{"phoneless", "", "because the user has no phone"},
		{"unwoken", "?wake_after=0", "because the push had no wake_after"},
		{"left", "", "because the user has signed out on the last phone"},
		{"returned", "", "because the user was signed out everywhere"},
		{"banned", "", "because the user was banned"},
		{"muted", "", "because the user has muted the key."},
		{"seen", "?wake_after=3600", "Seen; no phone was notified, because the user saw it in time"},
		{"expired", "?expire=1", "it has expired"},
		{"deleted", "?wake_after=3600", "it was deleted"},
		{"dead", "", "had a dead token, and was removed"},
		{"paused", "", "(ios) is paused"},
		{"failing", "", "(ios) is failing, and the node tries again"},
		{"waiting", "?wake_after=3600", "still waiting for its deadline"},
	}
	for _, c := range cases {
		if c.user != "phoneless" {
			phones[c.user] = n.newPhone("ios", c.user)
		}
	}
	n.admin("DELETE", "/v1/users/left/phones", "", "")
	n.admin("DELETE", "/v1/users/returned/tokens", "", "")
	n.admin("DELETE", "/v1/users/banned/tokens", "", "")
	n.send("GET", n.PublicURL("/v1/ack/inbox:%23returned?token="+signUserJWT(t, "returned")), "", 200, "")
	n.admin("POST", "/v1/keys/inbox:%23muted/inbox?user=muted", `{"mute":true}`, "")
	n.services.Unregister(phones["dead"].token)
	n.services.Fail(phones["paused"].token, 400, "BadDeviceToken")
	n.services.Fail(phones["failing"].token, 503, "ServiceUnavailable")
	for _, c := range cases {
		ids[c.user] = n.PushID("inbox:%23"+c.user, `{"title":"Dentist"}`, c.query)
	}
	n.admin("POST", "/v1/keys/inbox:%23seen/inbox?user=seen", `{"seen":"`+ids["seen"]+`"}`, "")
	n.admin("DELETE", "/v1/keys/inbox:%23deleted/messages?id="+ids["deleted"], "", "")
	for _, c := range cases {
		t.Run(c.user, func(t *testing.T) {
			n := phoneNode{n.WithT(t), n.services}
			t.Log(n.awaitStory(c.user, c.want))
			if got := n.Why("inbox:#"+c.user, ids[c.user]).Text; !strings.Contains(got, c.want) {
				t.Errorf("why says %q, want %q", got, c.want)
			}
		})
	}

	audited := len(n.AuditActions(""))
	n.Push("inbox:%23muted", "1", "?delay=3600&schedule=invoice")
	n.Push("inbox:%23muted", "1", "?delay=3600&schedule=dentist")
	n.admin("DELETE", "/v1/keys/inbox:%23muted/scheduled?name=dentist&reason=moved", "", "")
	if got := n.AuditActions(""); len(got) != audited {
		t.Errorf("cancelling one reminder was audited: %q", got)
	}
	stdout, stderr, _ := testkit.RunCommand(t, "", "why", "--user", "muted", "--admin", n.Admin[0])
	for _, want := range []string{"muted without an end", `"invoice" is scheduled`, `"dentist" was cancelled`, "moved", "because the user has muted the key."} {
		if !strings.Contains(stdout, want) {
			t.Errorf("gopush why prints %s%s, want %q", stdout, stderr, want)
		}
	}
}

func TestTitlesOfNotificationsNeedTheRightAdmin(t *testing.T) {
	t.Parallel()
	const readKey = "an-api-key-that-must-not-see-any-payload"
	file := filepath.Join(t.TempDir(), "keys")
	testkit.WriteFile(t, file, []byte("support:"+readKey))
	n := startInboxNode(t, "--api-keys-read-file", file)
	n.Push("inbox:%23ada", `{"title":"Dentist"}`, "")
	n.admin("GET", "/v1/users/ada/notifications?titles=true", "", "Dentist")
	for query, status := range map[string]int{"": 200, "?titles=true": 403, "?titles=1": 400, "?limit=0": 400} {
		got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/users/ada/notifications"+query), "", "X-API-Key", readKey)
		if got.Status != status || strings.Contains(got.Body, "Dentist") {
			t.Errorf("%q gets %d %s, want %d and no title", query, got.Status, got.Body, status)
		}
	}
}
