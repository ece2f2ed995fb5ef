package apps

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestServerAPIDoesNotTakeTypoForAnonymousUser(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	c := testkit.ConnectWire(t, n, "{}")
	for _, method := range []string{"/disconnect", "/unsubscribe", "/subscribe", "/refresh"} {
		expectAPI(n, method, `{"user_id":"bob","channel":"k"}`, `200 {"error":{"code":107,…user_id…}}`)
	}
	expectAPI(n, "", `{"method":"disconnect","user":"bob"}`, `200 {"error":{"code":107,…params is missing…}}`)
	expectAPI(n, "/disconnect", `{"user":"","client":"other","unknown":1}`, apiEmpty)
	c.Ask("subscribe", `{"channel":"k"}`)
	expectAPI(n, "/disconnect", `{"whitelist":[]}`, apiEmpty)
	if got := c.Next(); got.CloseCode != 3503 {
		t.Errorf("got %+v, want the close code 3503", got)
	}
}

func TestServerAPIDoesNotCountBackendsAsClients(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	testkit.OpenStream(t, n.Admin[0], "/v1/sub/k")
	n.Push("k", "1", "")
	expectAPI(n, "/info", `{}`, `200 …"num_clients":0,…`)
	n.Subscribe("k")
	testkit.ConnectWire(t, n, "{}")
	expectAPI(n, "/info", `{}`, `200 …"num_clients":2,…`)
}

func TestBatchesAndServerAPICannotChangeEvents(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--events")
	const publish, refused = `{"channel":"` + eventsKey + `","data":1}`, `{"error":{"code":107,…only nodes…}}`
	expectAPI(n, "/publish", publish, `200 `+refused)
	expectAPI(n, "/publish", `{"channel":"`+eventsKey+`","data":1,"skip_history":true}`, `200 `+refused)
	expectAPI(n, "", `{"method":"publish","params":`+publish+`}`, `200 `+refused)
	expectAPI(n, "/batch", `{"commands":[{"publish":`+publish+`}]}`, `200 {"replies":[`+refused+`]}`)
	expectAPI(n, "/broadcast", `{"channels":["`+eventsKey+`","k"],"data":1}`, `200 {"result":{"responses":[`+refused+`,{"result":`+apiStored+`}]}}`)
	got := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push"), `{"messages":[{"key":"`+eventsKey+`","payload":1}]}`)
	if !strings.Contains(got.Body, "only nodes") {
		t.Errorf("a batch got %d %s, want a refusal", got.Status, got.Body)
	}
	expectAPI(n, "/history", `{"channel":"`+eventsKey+`","limit":-1}`, `200 {"result":{"publications":[],…}}`)
}
