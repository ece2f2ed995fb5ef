package streams

import (
	"net/http"
	"testing"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// A full store only notes the deletion of a stream with forks, and 0.5.0 ignores that note. So the
// current version must get room to finish the deletion before a return.
func TestReturnNeedsRoomForPendingDeletions(t *testing.T) {
	t.Parallel()
	release, store := []string{server.Release(t, "0.5.0")}, server.StartRedis(t)
	flags := []string{"--store", "redis", "--redis.address", store.Addr}
	admin := redis.NewClient(&redis.Options{Addr: store.Addr, ReadTimeout: testkit.WaitTimeout})
	defer admin.Close()
	setMaxMemory := func(bytes string) {
		if err := admin.ConfigSet(t.Context(), "maxmemory", bytes).Err(); err != nil {
			t.Fatal(err)
		}
	}
	countEntries := func(key string) int64 {
		count, err := admin.XLen(t.Context(), "gopush:s{"+key+"}").Result()
		if err != nil {
			t.Fatal(err)
		}
		return count
	}
	n := testkit.StartNode(t, flags...)
	finished, pending := create(t, n, "finished"), create(t, n, "pending")
	for _, s := range []stream{finished, pending} {
		s.append("1")
		create(t, n, "fork-of-"+s.key, "Stream-Forked-From", s.path())
	}
	awaitHealth := func(want string) {
		testkit.Eventually(t, "the store's health is "+want, func() bool { return n.MetricText("gopush_store_healthy") == want })
	}
	deleteFromFullStore := func(s stream) {
		awaitHealth("1")
		setMaxMemory("1")
		awaitHealth("0")
		expect(t, s.admin("DELETE", ""), http.StatusNoContent, "")
	}

	before := countEntries(finished.key)
	deleteFromFullStore(finished)
	setMaxMemory("0")
	if !testkit.PollFor(3*testkit.WaitTimeout, func() bool { return countEntries(finished.key) > before }) {
		t.Fatal("the node does not append the deletion when the store has room")
	}
	deleteFromFullStore(pending)
	n.Kill()
	setMaxMemory("0")

	n = testkit.StartNodeWith(t, n.Dir, release, flags...)
	expect(t, stream{t, n, finished.key}.public("GET", ""), http.StatusGone, "stream_deleted")
	expect(t, stream{t, n, pending.key}.public("GET", ""), http.StatusOK, "[1]")
}
