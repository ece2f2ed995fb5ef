package apps

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

func TestForgettingReceiptsRemovesWebPushSubscriptions(t *testing.T) {
	t.Parallel()
	s := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, webPushFlags(s, "--namespace", `[{"prefix":"inbox:#","subscribe":"users"}]`)...)
	ann, bob := signUserJWT(t, "ann"), signUserJWT(t, "bob")
	subscribeWebPush(n, s, ann, "room", "inbox:#ann")
	sendWebPushRequest(n, "POST", "inbox:#ann", bob, subscribeWebPush(n, s, bob, "room").JSON(), 403, "token")
	expectAckAnswer(t, callAckRoute(n, "POST", "room?id=0&device=phone", ann), "0-0", 0)
	forget := func(query, want string) {
		t.Helper()
		if got := testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/keys/room/receipts"+query), ""); got.Body != want {
			t.Fatalf("DELETE with %q: %d %s, want %s", query, got.Status, got.Body, want)
		}
	}
	forget("?user=ann", `{"deleted":1,"deleted_webpush":1}`)
	awaitWebPushUsers(n, "room", "bob")
	forget("", `{"deleted":0,"deleted_webpush":1}`)
	awaitWebPushUsers(n, "room")
	awaitWebPushUsers(n, "inbox:#ann", "ann")
}

func TestMistakenAcknowledgementMarksNothingAsRead(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, receiptFlags()...)
	ann, id := signUserJWT(t, "ann"), pushForReceipts(n, "room:1", 1)[1]
	expectAckRefused(t, testkit.DoHTTP(t, "POST", n.PublicURL("/v1/ack/room:1?id="+id+"&token="+ann), `{"device":"b"}`), 400, "bad_body")
	expectAckAnswer(t, callAckRoute(n, "GET", "room:1", ann), "0-0", 1)
	milliseconds, _, _ := strings.Cut(id, "-")
	expectAckRefused(t, callAckRoute(n, "POST", "room:1?id="+milliseconds, ann), 400, "bad_id")
	expectAckAnswer(t, callAckRoute(n, "GET", "room:1", ann), "0-0", 1)
}

func TestWhyNamesTheNotificationOfALaterMessage(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const key = "chat:inbox"
	s := testkit.StartPushService(t, nil)
	s.RespondWithStatus(http.StatusTooManyRequests)
	n := testkit.StartNode(t, webPushFlags(s)...)
	subscribeWebPush(n, s, signUserJWT(t, "bob"), key)
	first, second := n.PushID(key, "1", "?wake_after=3600"), pushAndWake(n, key, "2")
	n.ExpectWhy(key, first, "waiting", "about the later message "+second, "status 429; the node tries again")
	s.RespondWithStatus(http.StatusGone)
	n.ExpectWhy(key, second, "waiting", "status 410; the subscription was removed.")
}
