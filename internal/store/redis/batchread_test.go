package redis_test

import (
	"testing"

	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit/server"
)

func TestBatchReader(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t, userFile)
	// Allow all keys, because the stores of the tests have other prefixes.
	send(t, rawClient(t, srv.Addr), "ACL", "SETUSER", "gopush", "allkeys")
	storetest.RunBatchReader(t, opener(asUser(redis.Config{Addresses: []string{srv.Addr}})))
}
