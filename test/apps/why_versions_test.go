package apps

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

// A backend deletes an edited message by its first ID. That does not show that the first version
// was stored until then.
func TestWhyDoesNotCallAnEditedVersionDeliveredAfterItsDeletion(t *testing.T) {
	testkit.ForEachStore(t, []string{"memory", "redis"}, func(t *testing.T, store []string) {
		n := testkit.StartNode(t, store...)
		first := n.PushID("k", `"first"`, "")
		n.Push("k", `"edited"`, "?edit="+first)
		// Connection records have a precision of one millisecond.
		testkit.WaitOut(t, 2*time.Millisecond)
		client := n.SubscribeFrom("127.0.0.1", "k", "", "0")
		if got := string(client.Next().Msg); got != `"edited"` {
			t.Fatalf("the client has received %s, want the edit", got)
		}

		// The second request deletes the key, and with it what the store knows about the edit.
		for _, path := range []string{"/v1/keys/k/messages?id=" + first, "/v1/keys/k/messages"} {
			if got := testkit.DoHTTP(t, "DELETE", n.AdminURL(path), ""); got.Status != http.StatusOK {
				t.Fatalf("DELETE %s answers %d %s", path, got.Status, got.Body)
			}
			const want = "Not received. A later push has replaced or edited it."
			if got := whyExplanation(n, "k", first).Text; !strings.HasPrefix(got, want) {
				t.Errorf("after DELETE %s, why answers %q, want %q", path, got, want)
			}
		}
	})
}
