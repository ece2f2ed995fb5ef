package streams

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"gopush/internal/testkit"
)

func TestDeletingTheKeyDeletesTheStream(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	for key, deleteKey := range map[string]func(){
		"redis": func() {
			n.Push("room", `"hello"`, "?expire=60")
			if got := n.AskRedis("DEL", "redis", "room", "unknown"); got != ":2\r\n" {
				t.Errorf("DEL replies %q, want 2", got)
			}
		},
		"http": func() {
			expect(t, testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/http/messages"), ""), http.StatusOK, `"deleted":`)
		},
	} {
		source := create(t, n, key)
		source.append("1")
		fork := create(t, n, key+":fork", "Stream-Forked-From", source.path())
		events := source.follow("")
		deleteKey()
		expect(t, fork.public("GET", ""), http.StatusOK, "[1]")
		expect(t, source.public("GET", ""), http.StatusGone, "")
		expectEnd(t, events)

		events = fork.follow("")
		n.AskRedis("DEL", source.key, fork.key)
		expectEnd(t, events)
		if got := n.AskRedis("EXISTS", source.key, fork.key); got != ":0\r\n" {
			t.Errorf("EXISTS replies %q after the last fork was deleted, want 0", got)
		}
	}
}

func TestConsumerGroupsSkipControlMessages(t *testing.T) {
	testkit.ForEachStore(t, []string{"pebble", "redis"}, func(t *testing.T, flags []string) {
		n := testkit.StartNode(t, flags...)
		client, ctx := n.RedisClient(t), t.Context()
		for _, key := range []string{"a", "b", "c"} {
			s := create(t, n, key)
			s.append(`"one"`)
			s.append("", "Stream-Closed", "true")
			n.AskRedis("XGROUP", "CREATE", key, "g", "0")
		}
		for _, streams := range [][]string{{"a", ">"}, {"b", "c", ">", ">"}} {
			read := &redis.XReadGroupArgs{Group: "g", Consumer: "c", Count: 1, Block: time.Millisecond, Streams: streams}
			if got, err := client.XReadGroup(ctx, read).Result(); strings.Count(fmt.Sprint(got), `"one"`) != len(streams)/2 {
				t.Errorf("the first read of %q got %v, %v, want the data", streams, got, err)
			}
			if got, err := client.XReadGroup(ctx, read).Result(); err != redis.Nil {
				t.Errorf("the second read of %q got %v, %v, want nothing", streams, got, err)
			}
		}
		if got, err := client.XPending(ctx, "a", "g").Result(); err != nil || got.Count != 1 {
			t.Errorf("XPENDING replies %+v, %v, want one entry", got, err)
		}
	})
}
