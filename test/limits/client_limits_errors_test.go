package limits

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// If a Centrifuge client sends oversized commands over HTTP, the error names the size limit and not
// some other cause.
func TestOversizedCommandErrorNamesLimit(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory")
	for size, want := range map[int]string{10 << 10: `"session"`, 1100 << 10: "the request is larger than a WebSocket message may be"} {
		body := fmt.Sprintf(`{"session":"AAAA","node":"","data":"%s"}`, strings.Repeat("x", size))
		a := testkit.DoHTTP(t, http.MethodPost, n.PublicURL("/emulation"), body)
		if !strings.Contains(a.Body, want) {
			t.Errorf("a body of %d bytes is answered with %d %s, want %s", len(body), a.Status, a.Body, want)
		}
	}
}
