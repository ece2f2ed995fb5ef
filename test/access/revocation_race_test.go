package access

import (
	"fmt"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A loop checks a token and subscribes in one step, which a revocation must not slip into. The
// other keys of the same frame make that step long enough for some rounds to hit it.
func TestRevokedTokenKeepsNoSubscriberThatWasJoining(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	n := testkit.StartNodeWith(t, t.TempDir(), []string{"env", "GOMAXPROCS=8", testkit.BinaryPath()},
		"--store", "memory", "--auth", "token", "--rules", "open:=subscribe:everybody")
	call := func(method, path, body string) testkit.Response {
		t.Helper()
		r := testkit.DoHTTP(t, method, n.AdminURL(path), body)
		if r.Status >= 300 {
			t.Fatalf("%s %s: %+v", method, path, r)
		}
		return r
	}

	for round := range 1000 {
		key := fmt.Sprint("device", round)
		call("POST", "/v1/keys/"+key+"/tokens", `{"token":"leaked"}`)
		c := testkit.ConnectWire(t, n, "{}")
		var frame strings.Builder
		for i := range round % 100 {
			frame.WriteString(c.Command("subscribe", `{"channel":"open:%d"}`, i))
		}
		c.Send(frame.String() + c.Command("subscribe", `{"channel":%q,"token":"leaked"}`, key))
		call("DELETE", "/v1/keys/"+key+"/tokens", `{"token":"leaked"}`)

		reply := c.Next()
		for !reply.IsClosed && reply.ID != c.LastID {
			reply = c.Next()
		}
		testkit.Eventually(t, key+" has no subscriber", func() bool {
			return strings.Contains(call("POST", "/v1/push/"+key, "1").Body, `"subscribers":0`)
		})
		_ = c.Conn.CloseNow()
	}
}
