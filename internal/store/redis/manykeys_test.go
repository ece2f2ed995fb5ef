package redis_test

import (
	"testing"

	"gopush/internal/redis/redisserver"
	"gopush/internal/store/redis"
	"gopush/internal/store/storetest"
)

func TestBatchReader(t *testing.T) {
	t.Parallel()
	server := redisserver.Start(t, userFile)
	// Allow all keys, because the stores of the tests have other prefixes.
	send(t, raw(t, server.Addr), "ACL", "SETUSER", "gopush", "allkeys")
	storetest.RunBatchReader(t, opener(asUser(redis.Config{Addresses: []string{server.Addr}})))
}
