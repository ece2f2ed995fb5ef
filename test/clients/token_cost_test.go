package clients

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// The work for a token is done once for a request, and not once for each of its keys. All such work
// copies the token, so the test counts the node's allocations.
func TestLongTokenCostsTheSameForManyKeys(t *testing.T) {
	t.Parallel()
	const numKeys, tokenBytes = 64, 100_000
	long := strings.Repeat("x", tokenBytes*3/4)
	sign := func(secret string, claims jwt.MapClaims) string {
		claims["sub"], claims["info"] = "42", long
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
		return token
	}
	tokens := map[string]string{
		"forged connection token":    sign(testkit.OtherSecret, jwt.MapClaims{}),
		"forged subscription token":  sign(testkit.OtherSecret, jwt.MapClaims{"channel": "other"}),
		"expired token":              sign(testkit.JWTSecret, jwt.MapClaims{"exp": 1}),
		"token for another key":      sign(testkit.JWTSecret, jwt.MapClaims{"channel": "other"}),
		"connection token":           sign(testkit.JWTSecret, jwt.MapClaims{}),
		"malformed JWT":              "eyJhbGciOiJIUzI1NiJ9." + long + ".AAAA",
		"registered token":           long,
		"registered token of a user": "gpu~a~1~" + long,
	}

	n := startPageNode(t, "--namespace", `[{"prefix":"open:","subscribe":"everybody"},{"prefix":"token:","subscribe":"token"}]`)
	open := testkit.StartNode(t, "--auth", "none", "--jwt.hmac-secret", testkit.JWTSecret)
	for prefix, n := range map[string]*testkit.Node{"closed": n, "open:": n, "token:": n, "free": open} {
		allocated := func(token string, count int) float64 {
			keys := prefix + strings.Join(testkit.NumberRange(1, count), `","`+prefix)
			before := n.MetricValue("go_memstats_alloc_bytes_total")
			c := n.DialPublic()
			defer c.Close()
			c.Send(postRequest("/v1/live", fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":["%s"]}]}`, token, keys)))
			if r, err := http.ReadResponse(c.Reader, nil); err != nil || r.StatusCode != http.StatusOK && r.StatusCode != http.StatusForbidden {
				t.Fatalf("subscribe to %d keys: %v, %v", count, r, err)
			}
			return n.MetricValue("go_memstats_alloc_bytes_total") - before
		}
		for name, token := range tokens {
			if perKey := (allocated(token, numKeys) - allocated(token, 1)) / numKeys; perKey > tokenBytes/2 {
				t.Errorf("%s, keys %q: each further key allocates %.0f bytes", name, prefix, perKey)
			}
		}
	}
}
