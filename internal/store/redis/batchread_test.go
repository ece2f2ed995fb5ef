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
	// Allow all Redis keys, because the tests use other prefixes than the default.
	send(t, rawClient(t, srv.Addr), "ACL", "SETUSER", "gopush", "allkeys")
	storetest.RunBatchReader(t, opener(asUser(redis.Config{Addresses: []string{srv.Addr}})))
}
