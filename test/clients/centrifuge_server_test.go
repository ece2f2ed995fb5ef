package clients

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// forEachCentrifugeServer runs test on each kind of server.
func forEachCentrifugeServer(t *testing.T, secret string, test func(t *testing.T, s *testkit.CentrifugeServer)) {
	t.Parallel()
	servers := testkit.CentrifugeServers()
	servers["gopush-redis"] = startCentrifugeRedis
	for name, start := range servers {
		t.Run(name, func(t *testing.T) {
			if name == "reference" {
				testenv.Repetition(t) // This run checks the test, and involves no gopush.
			}
			t.Parallel()
			test(t, start(t, secret))
		})
	}
}

// forEachCentrifugePair runs test for each kind of client on each kind of server. The clients share
// the server.
func forEachCentrifugePair(t *testing.T, secret string, test func(t *testing.T, s *testkit.CentrifugeServer, kind testkit.CentrifugeSDK)) {
	forEachCentrifugeServer(t, secret, func(t *testing.T, s *testkit.CentrifugeServer) {
		for _, kind := range testkit.CentrifugeSDKs() {
			t.Run(kind.Name, func(t *testing.T) {
				t.Parallel()
				test(t, s, kind)
			})
		}
	})
}

// startCentrifugeRedis starts gopush with the Redis store. That store is tested separately, because
// gopush reads backlogs from it in a different way.
func startCentrifugeRedis(t *testing.T, secret string) *testkit.CentrifugeServer {
	t.Helper()
	return testkit.NewCentrifugeServer("gopush-redis", testkit.StartNodeWithRedis(t, testkit.CentrifugeFlags(secret)...))
}
