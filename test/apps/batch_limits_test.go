package apps

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The bodies are not complete JSON, so a route that decoded them first would give another error.
func TestListsAreCountedBeforeTheyAreDecoded(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	entries := strings.Repeat(`"",`, 300_001)
	for _, tt := range []struct{ path, start, want string }{
		{"/v1/push", `{"messages":[`, "messages times keys"},
		{"/v1/push", `{"messages":[{"keys":[`, "messages times keys"},
		{"/v1/users/online", `{"users":[`, "entries"},
		{"/api/batch", `{"commands":[`, "entries"},
		{"/api/broadcast", `{"channels":[`, "entries"},
	} {
		if got := testkit.DoHTTP(t, "POST", n.AdminURL(tt.path), tt.start+entries); got.Status != http.StatusBadRequest || !strings.Contains(got.Body, tt.want) {
			t.Errorf("%s with %s…: got %d %.200s, want 400 with %q", tt.path, tt.start, got.Status, got.Body, tt.want)
		}
	}
	for path, start := range map[string]string{"/v1/push": `{"messages":[{"key":"k","payload":[`, "/api/batch": `{"commands":[{"publish":{"channel":"k","data":[`} {
		end := map[string]string{"/v1/push": `""]}]}`, "/api/batch": `""]}}]}`}[path]
		if got := testkit.DoHTTP(t, "POST", n.AdminURL(path), start+entries+end); got.Status != http.StatusOK || strings.Contains(got.Body, "error") {
			t.Errorf("%s with a long list as the payload: got %d %.200s", path, got.Status, got.Body)
		}
	}
}
