package backends

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
)

// clusterOperations lists the operations that succeed only in a cluster.
func clusterOperations() []string { return []string{"getCluster", "getOwner"} }

// TestOpenAPIMatchesResponses calls each operation, with data that fills most optional members.
// TestOpenAPIHasEveryRoute in internal/node checks that the description lacks no operation.
func TestOpenAPIMatchesResponses(t *testing.T) {
	t.Parallel()
	webhooks := new(testkit.SyncBuffer)
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			fmt.Fprintf(webhooks, "%s\n", body)
		}
	}))
	t.Cleanup(backend.Close)
	service := testkit.StartPushService(t, testkit.NewAuthority(t, "push"))
	c := newChecker(t, testkit.StartNode(t, slices.Concat(secretFlags(t), service.Flags(), []string{
		"--namespace", namespaces, "--events-grace", "1s", "--webhook.url", backend.URL, "--webhook.secret-file", secretFile(t, webhookSecret),
	})...))

	token := signToken(t, "ada")
	id := c.callMessages(token)
	c.callClients(token, id, service.NewBrowser().JSON())
	c.callStreams()
	c.callOperators(id)
	c.callRemovals(id)
	c.callWithMistakes()
	for _, kind := range []string{"user.online", "user.offline", "key.occupied", "key.vacated", "message.unacknowledged", "stream.abandoned"} {
		testkit.Eventually(t, "the event "+kind, func() bool { return strings.Contains(webhooks.String(), kind) })
	}
	for body := range strings.Lines(webhooks.String()) {
		c.checkSchema("Events", body)
	}
	c.call("startDrain", request{query: "reason=test"})
	c.call("getDrain", request{})
	c.call("cancelDrain", request{})

	for operation := range c.routes {
		if !c.succeeded[operation] && !slices.Contains(clusterOperations(), operation) {
			t.Errorf("this test does not call the operation %s", operation)
		}
	}
}

func TestOpenAPIMatchesResponsesOfCluster(t *testing.T) {
	t.Parallel()
	cluster := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, Flags: secretFlags(t)})
	c := newChecker(t, cluster.Members[0].Node)
	c.call("getCluster", request{})
	c.call("getOwner", request{query: "key=a"})

	cluster.Members[1].Kill()
	c.call("getCluster", request{})
	for _, operation := range []string{"getStatus", "getUser", "disconnectUser"} {
		if got := c.call(operation, request{name: "ada"}); fmt.Sprint(got["missing"]) != "[n2]" {
			t.Errorf("%s = %v, want the missing node n2", operation, got)
		}
	}
	c.call("getDrain", request{query: "node=n2", status: http.StatusBadGateway})
}

func signToken(t *testing.T, user string) string {
	t.Helper()
	claims := jwt.MapClaims{"sub": user, "iat": time.Now().Unix(), "info": map[string]string{"name": user}}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(jwtSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

const room = "room:a/b"

// callMessages fills the key room with messages of all kinds, and returns the ID of the first one.
func (c *checker) callMessages(token string) (id string) {
	c.call("subscribeToKeys", request{query: "key=" + room + "&device=phone&token=" + token})
	c.call("subscribeLivePage", request{body: `{"subscriptions":[{"token":"` + token + `","keys":["` + room + `"]}]}`})
	c.call("subscribe", request{name: room, query: "after=0", header: []string{"Accept", "text/event-stream"}})
	first := request{name: room, query: "expire=600&tag=a:b", body: `{"n":1}`, header: []string{"Idempotency-Key", "first"}}
	c.call("push", first)
	id = c.call("push", first)["id"].(string)
	c.call("push", request{name: room, body: "text", header: []string{"Content-Type", "text/plain"}})
	for _, name := range []string{"a", "b", "c"} {
		c.call("push", request{name: room, query: "delay=3600&wake_after=5&priority=low&tag=a:b&replace=r&phone=%7B%22fcm%22:%7B%7D%7D&schedule=" + name, body: "1"})
	}
	c.call("listScheduled", request{name: room, query: "limit=1&after=a"})
	c.call("cancelScheduled", request{name: room, query: "name=a"})
	c.call("push", request{name: "unread", query: "wake_after=1&priority=high&tag=a:b", body: `"wake"`})
	c.call("pushBatch", request{body: `{"messages":[
		{"key":"room:a/b","payload":null,"idempotency_key":"first"}, {"keys":["room:a/b","b"],"base64":"/w==","tags":{"a":"b"}},
		{"key":"b","text":"","expire":0,"wake_after":0,"priority":"low"}, {"key":"room:a/b","payload":null}, {"key":"","payload":1}]}`})
	testkit.ConnectWire(c.t, c.node, fmt.Sprintf(`{"token":%q}`, token)).Ask("publish", `{"channel":%q,"data":1}`, room)
	if page := fmt.Sprint(c.call("listMessages", request{name: room})); !strings.Contains(page, "sender") {
		c.t.Errorf("no message has a sender: %s", page)
	}
	c.call("listMessages", request{name: room, query: "reverse=true&limit=1"})
	c.call("getKey", request{name: room})
	return id
}

// callClients calls the operations of clients, and those that list what clients have left.
func (c *checker) callClients(token, id, subscription string) {
	bearer := []string{"Authorization", "Bearer " + token}
	c.call("getPosition", request{name: room, header: bearer})
	c.call("acknowledge", request{name: room, query: "id=" + id + "&device=phone", header: bearer})
	c.call("getOwnUnread", request{body: `{"keys":["room:a/b","secret:a"]}`, header: bearer})
	c.call("listOwnMembers", request{name: room, header: bearer})
	c.call("getWebPushKey", request{})
	c.call("registerWebPush", request{name: room, body: subscription, header: bearer})
	c.call("listWebPush", request{name: room})
	c.call("registerPhone", request{body: subscription, header: bearer})
	c.call("unregisterPhone", request{body: `{"app":"ios","token":"0a"}`, header: bearer})
	c.call("addPhone", request{name: "bob", body: subscription})
	c.call("listPhones", request{name: "bob"})
	c.call("explainUser", request{name: "bob", query: "titles=true"})
	c.call("removePhones", request{name: "bob"})
	c.call("testPhones", request{name: "bob"})
	c.call("importPhones", request{body: `{"phones":[{"user":"bob","app":"unknown","token":"0a"}]}`})
	c.call("unregisterWebPush", request{name: room, body: subscription, header: bearer})
	c.call("changeOwnInbox", request{name: room, body: `{"mark":"read","ids":["` + id + `"],"mute":true}`, header: bearer})
	c.call("getOwnInbox", request{name: room, query: "view=all&limit=1", header: bearer})
	c.call("changeInbox", request{name: room, query: "user=bob", body: `{"seen":"` + id + `","mute":"2100-01-01T00:00:00Z"}`})
	c.call("getInbox", request{name: room, query: "user=bob"})
	c.call("markRead", request{name: room, query: "user=bob&id=" + id})
	c.call("getUnread", request{name: "bob", body: `{"keys":["room:a/b","b"]}`})
	c.call("listReceipts", request{name: room})
	c.call("listReceipts", request{name: room, query: "limit=1"})
	c.call("listMembers", request{name: room, query: "limit=1"})
	c.call("getUser", request{name: "ada"})
	c.call("getUsersOnline", request{body: `{"users":["ada","nobody"]}`})
}

func (c *checker) callStreams() {
	create := request{name: "answer:1", body: "[]", header: []string{"Stream-TTL", "600"}, status: http.StatusCreated}
	c.call("createStream", create)
	create.status = http.StatusOK
	c.call("createStream", create)
	c.call("appendToStream", request{name: "answer:1", body: `"a"`, header: []string{"Producer-Id", "p", "Producer-Epoch", "0", "Producer-Seq", "0"}})
	c.call("appendToStream", request{name: "answer:1", header: []string{"Stream-Stop", "true"}, status: http.StatusNoContent})
	c.call("appendToStream", request{name: "answer:1", body: "1", status: http.StatusConflict})
	c.call("readStream", request{name: "answer:1"})
	c.call("readStream", request{name: "answer:1", query: "offset=-1&live=sse"})
	c.call("readStream", request{name: "answer:1", query: "offset=now&live=long-poll", status: http.StatusNoContent})
	c.call("describeStream", request{name: "answer:1"})
	c.call("explain", request{query: "key=answer:1"})
	c.call("deleteStream", request{name: "answer:1", status: http.StatusNoContent})
	c.call("createStream", request{name: "answer:2", header: []string{"Stream-Writer-Timeout", "1"}, status: http.StatusCreated})
}

func (c *checker) callOperators(id string) {
	if err := c.node.RedisClient(c.t).XGroupCreate(c.t.Context(), room, "mailer", "0").Err(); err != nil {
		c.t.Fatal(err)
	}
	for _, operation := range []string{"getRights", "getStatus", "getCharts", "followStats", "getBackup", "listKeys", "listGroups", "listKeyConnections"} {
		c.call(operation, request{name: room})
	}
	c.call("explain", request{query: "key=" + room})
	c.call("explain", request{query: "key=" + room + "&id=" + id})
	c.call("explain", request{query: "key=room:a/c&id=" + id})
	connections := c.call("listConnections", request{query: "key=" + room + "&limit=1"})["connections"].([]any)
	c.call("closeConnection", request{name: connections[0].(map[string]any)["id"].(string)})
}

func (c *checker) callRemovals(id string) {
	token := c.call("registerToken", request{name: "secret:a", body: `{"user":"bob","lifetime":600}`})["token"]
	c.call("revokeTokens", request{name: "secret:a", body: fmt.Sprintf(`{"token":%q}`, token)})
	c.call("deleteMessages", request{name: room, query: "reason=test&id=" + id})
	c.call("removeWebPush", request{name: room, query: "user=ada"})
	c.call("removeReceipts", request{name: room, query: "user=bob"})
	c.call("disconnectUser", request{name: "ada", query: "code=4501&text=moved"})
	c.call("disconnectKey", request{name: room})
	c.call("listUserKeys", request{name: "ada", query: "prefix=inbox:&limit=1"})
	c.call("exportUser", request{name: "ada"})
	c.call("revokeUser", request{name: "ada"})
	c.call("eraseUser", request{name: "bob"})
	c.call("listKeyConnections", request{name: room})
	c.call("listAudit", request{})
}

func (c *checker) callWithMistakes() {
	c.call("push", request{name: "\n", body: "1", status: http.StatusBadRequest})
	c.call("getKey", request{name: room, header: []string{"Authorization", "Bearer " + pushKey}, status: http.StatusForbidden})
	c.call("getPosition", request{name: room, status: http.StatusForbidden})
	c.call("getCluster", request{status: http.StatusNotFound})
}
