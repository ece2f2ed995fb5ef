package pusher

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestOnlyUserGetsOwnChannel(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	c := connect(t, n, "")
	c.request("#server-to-user-7", "")
	c.expectRefusal("#server-to-user-7", "signed in as this user")
	c.send("pusher:signin", map[string]string{"auth": appKey + ":00", "user_data": `{"id":"7"}`})
	c.expectError("4009", "invalid signature")
	for data, cause := range map[string]string{`{"id":true}`: "a string or a number", `{}`: "a string or a number", `{"id":""}`: "1 to 128"} {
		c.requestSignIn(data)
		c.expectError("4009", cause)
	}

	c.signIn(`{"id":"7","user_info":{"name":"Ada"}}`)
	c.signIn(`{"id":"7"}`)
	c.requestSignIn(`{"id":"8"}`)
	c.expectError("4009", "another user")
	c.request("#server-to-user-8", "")
	c.expectRefusal("#server-to-user-8", "signed in as this user")
	c.subscribe("#server-to-user-7")
	push(n, "#server-to-user-7", "1")
	c.expectEvents("#server-to-user-7", "1")

	if status := callUserRoute(n, "GET", "7", ""); !strings.Contains(status, `"online":true`) || !strings.Contains(status, `"speaks":"pusher"`) {
		t.Errorf("the status of the user is %s", status)
	}
	callUserRoute(n, "DELETE", "7", "/connections")
	c.expectClose(4009)
}

func TestWatchlist(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	watcher, friend := connect(t, n, ""), connect(t, n, "")
	expect := func(state string) {
		t.Helper()
		watcher.expect("pusher_internal:watchlist_events", "", `{"events":[{"name":"`+state+`","user_ids":["8"]}]}`)
	}
	watcher.signIn(`{"id":"7","watchlist":["8"]}`)
	expect("offline")
	friend.signIn(`{"id":"8","watchlist":` + mustJSON(testkit.NumberRange(100, 200)) + `}`)
	friend.expectError("4302", "first 100")
	expect("online")
	friend.drop()
	expect("offline")
}

func TestBanCoversConnectionsOpenedBeforeIt(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	signedIn, member, waiting := connect(t, n, ""), connect(t, n, ""), connect(t, n, "")
	signedIn.signIn(`{"id":"7"}`)
	member.join("presence-a", `{"user_id":7}`)
	callUserRoute(n, "DELETE", "7", "/tokens")
	signedIn.expectClose(4009)
	member.expectClose(4009)

	waiting.request("presence-a", `{"user_id":7}`)
	waiting.expectRefusal("presence-a", "banned")
	waiting.requestSignIn(`{"id":"7"}`)
	waiting.expectClose(4009)

	// A ban is exact to the second.
	testkit.Eventually(t, "a new connection can sign in", func() bool {
		c := connect(t, n, "")
		defer c.drop()
		c.requestSignIn(`{"id":"7"}`)
		return c.next().Event == "pusher:signin_success"
	})
}

func TestRemovalFindsAMemberAndEndsItsSignatures(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	const seven = `{"user_id":7}`
	remove := func(channel string) {
		testkit.DoHTTP(t, "POST", n.AdminURL("/api/unsubscribe"), mustJSON(map[string]string{"user": appPrefix + "7", "channel": appPrefix + channel}))
	}
	member, neighbour, waiting, signsInLate, joinsLate := connect(t, n, ""), connect(t, n, ""), connect(t, n, ""), connect(t, n, ""), connect(t, n, "")
	member.join("presence-a", seven)
	neighbour.join("presence-b", `{"user_id":8}`)
	for _, c := range []*client{member, neighbour, signsInLate, joinsLate} {
		c.subscribe("private-a")
	}
	for _, channel := range []string{"private-a", "presence-a"} {
		remove(channel)
		member.expectRefusal(channel, "the backend has ended")
	}
	remove("public")
	member.subscribe("public")

	member.request("private-a", "")
	waiting.request("presence-a", seven)
	signsInLate.requestSignIn(`{"id":"7"}`)
	joinsLate.request("presence-c", seven)
	for _, c := range []*client{member, waiting, signsInLate, joinsLate} {
		c.expectClose(4200)
	}
	push(n, "private-a", "1")
	neighbour.expectEvents("private-a", "1")
	neighbour.request("presence-c", seven)
	neighbour.expectClose(4200)
	connect(t, n, "").join("presence-a", seven) // The backend has signed for a new socket.
}

func TestBanFindsAClientThatHasLeftItsPresenceChannel(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	c := connect(t, n, "")
	c.join("presence-a", `{"user_id":7}`)
	c.send("pusher:unsubscribe", map[string]string{"channel": "presence-a"})
	c.subscribe("private-a")
	callUserRoute(n, "DELETE", "7", "/tokens")
	c.expectClose(4009)
}

func TestDisconnectFindsAMember(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	member, signedIn := connect(t, n, ""), connect(t, n, "")
	member.join("presence-a", `{"user_id":7}`)
	member.join("presence-b", `{"user_id":7}`)
	signedIn.signIn(`{"id":"7"}`)
	signedIn.join("presence-c", "")
	if got := callUserRoute(n, "DELETE", "7", "/connections"); !strings.Contains(got, `"closed":2`) {
		t.Errorf("the response is %s, want two closed connections", got)
	}
	member.expectClose(4009)
	signedIn.expectClose(4009)

	member = connect(t, n, "")
	member.join("presence-d", `{"user_id":7}`)
	testkit.DoHTTP(t, "POST", n.AdminURL("/api/disconnect"), mustJSON(map[string]string{"user": appPrefix + "7"}))
	member.expectClose(4009)
}

func TestBackendCannotSubscribeClientToOtherKeys(t *testing.T) {
	t.Parallel()
	n := startApp(t)
	anonymous, user := connect(t, n, ""), connect(t, n, "")
	user.signIn(`{"id":"7"}`)
	for _, name := range []string{"", appPrefix + "7"} {
		testkit.DoHTTP(t, "POST", n.AdminURL("/api/subscribe"), mustJSON(map[string]string{"user": name, "channel": "k"}))
	}
	n.ExpectInfo("k", 0, 0)
	anonymous.sync()

	user.subscribe("a")
	testkit.DoHTTP(t, "POST", n.AdminURL("/api/unsubscribe"), mustJSON(map[string]string{"user": appPrefix + "7", "channel": appPrefix + "a"}))
	user.expectRefusal("a", "the backend has ended")
}
