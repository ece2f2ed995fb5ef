package streams

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func TestWhyKnowsTheStateAndTheLateReadersOfAStream(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--jwt.hmac-secret", testkit.JWTSecret, "--namespace", `{"prefix":"","subscribe":"users"}`)
	s := create(t, n, "answer")
	s.append("1")
	s.append("2", "Stream-Closed", "true")
	why := func() testkit.Response { return testkit.DoHTTP(t, "GET", n.AdminURL("/v1/why?key=answer"), "") }
	expect(t, why(), http.StatusOK, `"stream":"finished"`)
	expect(t, why(), http.StatusOK, `"outcome":"waiting"`)

	token := testkit.SignCentrifuge(t, testkit.JWTSecret, "", time.Hour)
	expect(t, s.public("GET", "?offset=-1&token="+token), http.StatusOK, "[1,2]")
	testkit.Eventually(t, "no append waits for its reader", func() bool {
		body := why().Body
		return strings.Count(body, `"outcome"`) == 2 && !strings.Contains(body, `"outcome":"waiting"`)
	})
}
