package clients

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// The node has the bell only if Node.js has built it. test/browser checks that case further.
func TestBellScriptIsCachedUnlessItIsMissing(t *testing.T) {
	t.Parallel()
	url := testkit.StartNode(t, "--allowed-origins=https://app.example").PublicURL("/gopush.js")

	got := testkit.DoHTTP(t, "GET", url, "", "Origin", "https://other.example")
	if got.Status != http.StatusOK || !strings.Contains(got.Body, "gopush-inbox") {
		t.Fatalf("GET /gopush.js returns %d:\n%.300s", got.Status, got.Body)
	}
	isMissing := strings.Contains(got.Body, "make sdk build")
	if caching := got.Header.Get("Cache-Control"); (caching == "no-store") != isMissing {
		t.Errorf("Cache-Control is %q for this script:\n%.300s", caching, got.Body)
	}
}
