package pusher

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func expectWhyCommand(n *testkit.Node, channel string, wantCode int, want string) {
	n.T.Helper()
	out, errs, code := testkit.RunCommand(n.T, "", "why", "--admin", n.Admin[0], appPrefix+channel)
	if code != wantCode || !strings.Contains(out+errs, want) {
		n.T.Errorf("gopush why %s exits with %d, want %d and %q:\n%s%s", channel, code, wantCode, want, out, errs)
	}
}

func TestWhyNamesTheSettingThatKeepsEventsFromBeingStored(t *testing.T) {
	t.Parallel()
	n := startApp(t, "[[namespace]]", `prefix = "pusher:1:typing"`, `expire = "0s"`)
	c := connect(t, n, "")
	c.subscribe("orders")
	c.subscribe("typing")
	expectWhyCommand(n, "orders", 0, `the setting resume of the Pusher app "1"`)
	expectWhyCommand(n, "typing", 0, `the setting expire of the namespace "pusher:1:typing"`)
	expectWhyCommand(n, "unused", 1, "no client has subscribed")
}

func TestConnectionsOfChannelNameItsMembers(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	for _, id := range []string{"8", "7", "7"} {
		connect(t, n, "").join("presence-a", `{"user_id":"`+id+`"}`)
	}
	got := testkit.ParseJSON[struct{ Members []string }](t, testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/pusher:1:presence-a/connections"), ""))
	if want := []string{"pusher:1:7", "pusher:1:8"}; !slices.Equal(got.Members, want) {
		t.Errorf("the members are %q, want %q", got.Members, want)
	}
}

// The first page subscribes before it signs in, as pusher-js does, and its node is killed. The user
// opens a second page before the first one returns.
func TestWhyFollowsUserWithTwoPagesThroughCrash(t *testing.T) {
	t.Parallel()
	const key = appPrefix + "a"
	flags := configFlags(t, appConfig(resumeForAnHour))
	n := testkit.StartNode(t, flags...)
	openPage(t, n, "/s/first").signIn(`{"id":"7"}`)
	testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+key+"/connections"), "") // This writes the records.
	n = n.Restart(flags...)
	testkit.WaitOut(t, 2*time.Millisecond) // The records must show that the push followed the crash.
	id := n.PushID(key, "1", "?tag=event:e")
	n.ExpectWhy(key, id, "waiting", `Not received by user "pusher:1:7"`, "was killed")

	testkit.WaitOut(t, 2*time.Millisecond)
	openPage(t, n, "/s/second").signIn(`{"id":"7"}`)
	n.ExpectWhy(key, id, "waiting", `Not received by user "pusher:1:7"`, "its node was killed", "a new page")

	c := openPage(t, n, "/s/first")
	c.expectEvents("a", "1")
	c.signIn(`{"id":"7"}`)
	n.ExpectWhy(key, id, testkit.DeliveredOrLate, `Delivered to user "pusher:1:7"`)
}
