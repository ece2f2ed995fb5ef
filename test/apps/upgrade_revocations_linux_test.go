package apps

import (
	"fmt"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// Since 0.13.0, the store has the lifetimes of accepted JWTs, and revocations that last as long.
func TestRevocationsOfLongLivedTokensSurviveTheUpgrade(t *testing.T) {
	t.Parallel()
	server.ForEachRelease(t, "0.13.0", func(t *testing.T, released string) {
		testkit.ForEachStore(t, []string{"pebble", "redis", "postgres"}, func(t *testing.T, store []string) {
			checkRevocationsSurvive(t, released, userNodeFlags(store...))
		})
	})
}

func checkRevocationsSurvive(t *testing.T, released string, flags []string) {
	const day = 24 * time.Hour
	issued := time.Now()
	sign := func(user string, lifetime time.Duration) string {
		return sdkToken(t, fmt.Sprintf(`{"sub":%q,"iat":%d,"exp":%d}`, user, issued.Unix(), issued.Add(lifetime).Unix()))
	}
	old := testkit.StartNodeWith(t, t.TempDir(), []string{released}, flags...)
	testkit.ConnectRawCentrifuge(t, old, sign("innocent", 400*day))
	getBody(t, "DELETE", old.AdminURL("/v1/users/banned/tokens"))
	getBody(t, "DELETE", old.AdminURL("/v1/users/erased"))
	stopNode(old)

	// This node has accepted no token, so only the store can tell how long the ban must last.
	n := testkit.StartFaultyNode(t, "", old.Dir, false, flags...)
	getBody(t, "DELETE", n.AdminURL("/v1/users/banned-later/tokens"))

	// By then, an ordinary revocation has ended.
	n.Inject(fmt.Sprint("clock ", 100*day))
	for _, user := range []string{"banned", "erased", "banned-later"} {
		expectUserJWTRefused(n.Node, sign(user, 400*day))
	}
	testkit.ConnectRawCentrifuge(t, n.Node, sign("innocent", 400*day))
}
