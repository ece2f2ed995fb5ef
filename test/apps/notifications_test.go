package apps

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestOnlyASignInRestoresNotifications(t *testing.T) {
	t.Parallel()
	n := startPhoneNode(t)
	ann, bob := n.newPhone("ios", "ann"), n.newPhone("ios", "bob")
	n.admin("DELETE", "/v1/users/ann/tokens", "", "")
	n.admin("POST", "/v1/phones/import", `{"phones":[{"user":"ann",`+ann.json()[1:]+`]}`, `"warning"`)
	n.admin("POST", "/v1/users/ann/phones", ann.json(), `"warning"`)
	n.admin("POST", "/v1/users/ann/phones/test", "", "revoked")
	n.wake("chat:#ann,bob", "signed out")
	n.expect(bob, "signed out")
	if got := n.admin("POST", "/v1/users/ann/phones", `{"signed_in":true,`+ann.json()[1:], ""); strings.Contains(got, "warning") {
		t.Errorf("the answer to a sign-in is %s", got)
	}
	n.wake("inbox:#ann", "signed in")
	n.expect(ann, "signed in")
}

func TestWaitingEventHasTheCurrentText(t *testing.T) {
	t.Parallel()
	r := startWebhookReceiver(t)
	r.answerWith(http.StatusServiceUnavailable)
	n := testkit.StartNode(t, r.flags("5s")...)
	awaitText := func(text string, want int) {
		testkit.Eventually(t, fmt.Sprint(want, " events have the text ", text), func() bool {
			body, ids, _ := storedEvents(t, n)
			return strings.Count(body, text) == want && len(ids) == want
		})
	}
	id := n.PushID("edited", `"draft"`, "?wake_after=1")
	n.Push("replaced", `"draft"`, "?wake_after=1&replace=n")
	awaitText("draft", 2)
	for _, text := range []string{"corrected", "final"} {
		n.Push("edited", `"`+text+`"`, "?edit="+id)
		n.Push("replaced", `"`+text+`"`, "?replace=n")
		awaitText(text, 2)
	}
	r.answerWith(http.StatusOK)
	var sent string
	awaitRetry(t, "the webhook gets both final texts", func() bool {
		sent = fmt.Sprint(r.allRequests())
		return strings.Count(sent, "final") >= 2
	})
	if strings.Contains(sent, "events.lost") {
		t.Errorf("the webhook was told of a loss: %s", sent)
	}
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/edited/messages?id="+id), "")
	awaitText("final", 1)
}

func TestCampaignReachesEachPhoneOnce(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
		testenv.Slow(t)
		n := startPhoneNode(t, store...)
		var phones []mockPhone
		var rows, keys []string
		for i := range 600 {
			phones = append(phones, newMockPhone("ios"))
			rows = append(rows, fmt.Sprintf(`{"user":"u%d",%s`, i, phones[i].json()[1:]))
			keys = append(keys, fmt.Sprintf(`"campaigns:of-the-week#u%d"`, i))
		}
		n.admin("POST", "/v1/phones/import", `{"phones":[`+strings.Join(rows, ",")+`]}`, `"imported":600`)
		n.admin("POST", "/v1/push", `{"messages":[{"keys":[`+strings.Join(keys, ",")+`],"payload":{"text":"sale"},"delay":1,"wake_after":1}]}`, "")
		for _, p := range phones {
			n.expect(p, "sale")
		}
	})
}
