package apps

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// If a "#" in the key is not escaped, every GET below /v1/keys/KEY arrives as GET /v1/keys/PREFIX.
func TestReadOfAKeyThatWasCutOffIsNoticed(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	n.Push("inbox:old", "1", "")
	n.Kill()
	n = testkit.StartNodeIn(t, n.Dir, "--namespace", `[{"prefix":"inbox:","require_owner":true},{"prefix":"likes#","inbox":true}]`)

	for _, test := range []struct {
		path    string
		status  int
		hasHint bool
	}{
		{"inbox:#ada", http.StatusBadRequest, true},
		{"inbox:#ada/scheduled", http.StatusBadRequest, true},
		{"inbox:old#ada", http.StatusOK, true}, // It has a message from before the setting.
		{"likes#ada/messages", http.StatusOK, true},
		{"inbox:%23ada", http.StatusOK, false},
		{"other", http.StatusOK, false},
	} {
		got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+test.path), "")
		if got.Status != test.status || strings.Contains(got.Body, "%23") != test.hasHint {
			t.Errorf("GET /v1/keys/%s answers %d %s, want %d, with a hint: %v", test.path, got.Status, got.Body, test.status, test.hasHint)
		}
	}
}
