package clients

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit"
)

// resumeAll subscribes to keys after the same position with one frame, and returns the IDs of the
// first count messages of each key.
func resumeAll(c *testkit.WireClient, keys []string, after int64, count int) map[string][]int64 {
	c.T.Helper()
	frame, firstID := "", c.LastID+1
	for _, key := range keys {
		frame += c.Command("subscribe", `{"channel":%q,"recover":true,"offset":%d}`, key, after)
	}
	c.Send(frame)
	got := make(map[string][]int64)
	for slices.ContainsFunc(keys, func(key string) bool { return len(got[key]) < count }) {
		switch r := c.Next(); {
		case r.Push.Pub != nil:
			got[r.Push.Channel] = append(got[r.Push.Channel], r.Push.Pub.Offset)
		case r.Subscribe.Recovered:
			for _, pub := range r.Subscribe.Publications {
				got[keys[r.ID-firstID]] = append(got[keys[r.ID-firstID]], pub.Offset)
			}
		default:
			c.T.Fatalf("got %+v, want a message or a recovered subscription", r)
		}
	}
	return got
}

// A client receives its whole backlog, whether the backlog fits into the node's first small read
// from Redis or needs further reads.
func TestCentrifugeMixesShortAndLongBacklogs(t *testing.T) {
	t.Parallel()
	n := testkit.StartNodeWithRedis(t)
	want := map[string][]int64{
		"short": n.PushLabeled("short", 3, "x"),
		"long":  n.PushLabeled("long", 3, strings.Repeat("x", 30_000)),
		"large": n.PushLabeled("large", 3, strings.Repeat("x", 100_000)),
	}
	c := testkit.ConnectWire(t, n, "{}")
	for key, got := range resumeAll(c, []string{"short", "long", "large"}, 0, 3) {
		if !slices.Equal(got, want[key]) {
			t.Errorf("%s: got the messages %v, want %v", key, got, want[key])
		}
	}
	for key := range want {
		if got := c.Ask("history", `{"channel":%q,"limit":-1}`, key).History; len(got.Publications) != 3 || got.Offset != want[key][2] {
			t.Errorf("%s: the history has %d messages up to %d, want %v", key, len(got.Publications), got.Offset, want[key])
		}
	}
}

// A message that is stored between the read of the backlog and the subscription is not skipped,
// even if no other message follows it.
func TestCentrifugeResumesDuringPushes(t *testing.T) {
	t.Parallel()
	n := testkit.StartNodeWithRedis(t)
	for round := range 100 {
		c, key := testkit.ConnectWire(t, n, "{}"), fmt.Sprint("k", round)
		count := 1 + round%3
		var want []int64
		var pushing sync.WaitGroup
		pushing.Go(func() { want = n.PushLabeled(key, count, "x") })
		got := resumeAll(c, []string{key}, 0, count)[key]
		pushing.Wait()
		if !slices.Equal(got, want) {
			t.Fatalf("%s: got the messages %v, want %v", key, got, want)
		}
		_ = c.Conn.CloseNow()
	}
}

func TestCentrifugeReportsGapsInRedis(t *testing.T) {
	t.Parallel()
	n := testkit.StartNodeWithRedis(t, "--max-stored-per-key", "2")
	ids := n.PushLabeled("k", 4, "x")
	recovers := func(after int64) bool {
		return testkit.ConnectWire(t, n, "{}").Ask("subscribe", `{"channel":"k","recover":true,"offset":%d}`, after).Subscribe.Recovered
	}
	if recovers(ids[0]) || !recovers(ids[1]) {
		t.Error("the gap before the oldest stored message is not reported exactly")
	}
	if a := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/k/messages"), ""); a.Status != 200 {
		t.Fatalf("deleting the messages: %d %s", a.Status, a.Body)
	}
	if recovers(ids[2]) || !recovers(ids[3]) {
		t.Error("the loss of the newest message is not reported exactly")
	}
}
