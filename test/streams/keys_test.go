package streams

import (
	"net/http"
	"strings"
	"testing"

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
		ask := func(command string) string { return n.AskRedis(strings.Fields(command)...) }
		for _, key := range []string{"a", "b", "c"} {
			s := create(t, n, key)
			s.append(`"one"`)
			s.append("", "Stream-Closed", "true")
			ask("XGROUP CREATE " + key + " g 0")
		}
		for read, streams := range map[string]int{"BLOCK 1 STREAMS a >": 1, "STREAMS b c > >": 2} {
			if got := ask("XREADGROUP GROUP g c COUNT 1 " + read); strings.Count(got, `"one"`) != streams {
				t.Errorf("%s: the first read got %q, want the data", read, got)
			}
			if got := ask("XREADGROUP GROUP g c COUNT 1 " + read); got != "*-1\r\n" {
				t.Errorf("%s: the second read got %q, want nothing", read, got)
			}
		}
		if got := ask("XPENDING a g"); !strings.HasPrefix(got, "*4\r\n:1\r\n") {
			t.Errorf("XPENDING replies %q, want one entry", got)
		}
	})
}
