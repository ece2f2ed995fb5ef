package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// Whatever a connection keeps of its tokens counts towards max_memory_bytes, for as long as it is
// kept.
func TestLongClaimsCountAsMemory(t *testing.T) {
	t.Parallel()
	const size = 30_000
	long := map[string]string{"avatar": strings.Repeat("x", size)}
	sign := func(claims jwt.MapClaims) string {
		claims["sub"] = "42"
		token, _ := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(testkit.JWTSecret))
		return token
	}
	n := startPageNode(t)
	expect := func(what string, isCounted bool) {
		t.Helper()
		testkit.Eventually(t, fmt.Sprintf("%s is counted: %v", what, isCounted), func() bool {
			used := n.MetricValue("gopush_memory_bytes")
			return isCounted && used >= size || !isCounted && used == 0
		})
	}
	keys := []string{"k"}

	for name, claims := range map[string]jwt.MapClaims{
		"info of a connection":   {"channels": keys, "info": long},
		"info of a subscription": {"channel": "k", "info": long},
		"info in subs":           {"subs": map[string]any{"k": map[string]any{"info": long}}},
	} {
		page := n.DialPublic()
		page.Send(postRequest("/v1/live", fmt.Sprintf(`{"subscriptions":[{"token":%q,"keys":["k"]}]}`, sign(claims))))
		page.Expect("HTTP/1.1 200")
		expect(name, true)
		page.Close()
		expect(name, false)
	}

	for _, claim := range []string{"info", "meta"} {
		c := testkit.ConnectRawCentrifuge(t, n, sign(jwt.MapClaims{claim: long}))
		expect(claim+" of a Centrifuge client", true)
		c.Ask("refresh", fmt.Sprintf(`{"token":%q}`, sign(jwt.MapClaims{claim: "short"})))
		expect(claim+" of a Centrifuge client", false)
	}

	redis := n.DialPublic()
	redis.Send(testkit.EncodeCommand("AUTH", "k", sign(jwt.MapClaims{"channels": keys, "meta": long})))
	redis.Expect("+OK")
	expect("the token of a Redis client", true)
	redis.Close()
	expect("the token of a Redis client", false)
}
