package access

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestEveryPublicPathHasTheSameCORS(t *testing.T) {
	t.Parallel()
	const allowed, other = "https://shop.example", "https://other.example"
	n := testkit.StartNode(t, "--allowed-origins", allowed)
	for _, tt := range testkit.PublicPaths {
		for _, method := range []string{tt.Method, "OPTIONS"} {
			for _, origin := range []string{allowed, other} {
				r := n.RequestHeaders(method, tt.Path, "Origin: "+origin, "Access-Control-Request-Headers: authorization,x-trace")
				want := map[string]string{
					"Access-Control-Allow-Origin": origin, "Access-Control-Allow-Credentials": "true",
					"Access-Control-Expose-Headers": "Retry-After, Gopush-Position", "Vary": "Origin",
				}
				if method == "OPTIONS" && origin == allowed {
					want["Access-Control-Allow-Headers"], want["Access-Control-Allow-Methods"] = "authorization,x-trace", tt.Method
				}
				for name, value := range want {
					if got := r.Header.Get(name); !strings.Contains(got, value) {
						t.Errorf("%s %s from %s: %s is %q, want %q", method, tt.Path, origin, name, got, value)
					}
				}
				if refused := r.StatusCode == http.StatusForbidden; refused != (origin == other) {
					t.Errorf("%s %s from %s: the status is %s", method, tt.Path, origin, r.Status)
				}
			}
		}
	}
}
