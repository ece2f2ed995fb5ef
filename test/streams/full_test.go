package streams

import (
	"net/http"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// callRedis sends a command to the server that is a node's store.
func callRedis(t *testing.T, s *server.Server, args ...any) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: s.Addr, ReadTimeout: -1})
	defer client.Close()
	if err := client.Do(t.Context(), args...).Err(); err != nil {
		t.Fatal(err)
	}
}

func TestStreamsCanBeDeletedFromAFullRedis(t *testing.T) {
	t.Parallel()
	store := server.StartRedis(t)
	n := testkit.StartNode(t, "--store", "redis", "--redis.address", store.Addr)
	source := create(t, n, "source")
	source.append("1")
	fork := create(t, n, "fork", "Stream-Forked-From", source.path())
	callRedis(t, store, "CONFIG", "SET", "maxmemory", "1")
	// The node's health check has usually not noticed the change yet.
	expect(t, fork.admin("DELETE", ""), http.StatusNoContent, "")
	expect(t, source.admin("DELETE", ""), http.StatusNoContent, "")
	expect(t, source.public("GET", ""), http.StatusNotFound, "stream_not_found")
}
