package browser

import (
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// Each action of the console is in the audit log, under each user and key that it names or hits.
func TestConsoleRecordsEveryAction(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	t.Run("admin listener", func(t *testing.T) {
		forEachBrowser(t, func(t *testing.T, b *browser) { checkActions(t, b, false) })
	})
	t.Run("public console behind a proxy", func(t *testing.T) {
		forEachBrowser(t, func(t *testing.T, b *browser) { checkActions(t, b, true) })
	})
}

// servePublicConsole returns the URL of n's public console behind a proxy.
func servePublicConsole(t *testing.T, n *testkit.Node) string {
	t.Helper()
	return serveHandler(t, &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: n.Public[0]})
		r.SetXForwarded()
		r.Out.Host = r.In.Host
	}}) + "/console/"
}

func checkActions(t *testing.T, b *browser, isPublic bool) {
	n := startRoomNode(t, append(testkit.StartPhoneServices(t).Flags(), "--node", "n1", "--drain-delay", "1h",
		"--public-console", "--api-keys", "ops:"+publicConsoleSecret, "--api-keys-on-loopback=false", "--trusted-proxies", "127.0.0.1/32")...)
	pushToKeys(n, 3) // An unused node has no overview.
	registerPhone(n, "ios")
	n.RegisterToken("inbox:%2342", `{"user":"42"}`)
	rooms := []string{"room-a", "room-b", "room-c", "room-d"} // A list shows only three keys.
	client := testkit.Dial(t, n.Public[0])
	client.Send(testkit.EncodeCommand("AUTH", signUser(t, "42")) + testkit.EncodeCommand(append([]string{"SUBSCRIBE"}, rooms...)...))
	testkit.Eventually(t, "the client has subscribed", func() bool { return len(n.Connections("?key=room-d", "").Connections) == 1 })

	console := n.AdminURL("/")
	if isPublic {
		console = servePublicConsole(t, n)
	}
	p := b.openConsoleTab(t, console)
	if isPublic {
		p.fill("#secret", publicConsoleSecret)
		p.press("Enter")
		p.awaitText("#me", "ops")
	}

	const inbox = "inbox:%2342"
	ofUser, ofInbox := []string{"user=42"}, []string{"user=42", "key=" + inbox}
	for _, step := range []struct {
		screen  string
		buttons []string
		action  string
		under   []string // the queries that must find the action
	}{
		{
			"user/42",
			[]string{"Disconnect \u2068room-a\u2069 at " + client.LocalAddr().String(), "Disconnect"},
			"disconnect a client",
			[]string{"user=42", "key=room-a", "key=room-b", "key=room-c", "key=room-d"},
		},
		{"user/42", []string{"Send a test notification"}, "test phones", ofUser},
		{"try?key=" + inbox, []string{"Push"}, "push a message", ofInbox},
		{"key/" + inbox, []string{"Disconnect…", "Disconnect"}, "disconnect clients", ofInbox},
		{"key/" + inbox, []string{"Revoke tokens…", "Revoke"}, "revoke tokens", ofInbox},
		{"key/" + inbox, []string{"Delete messages…", "Delete 1 message"}, "delete messages", ofInbox},
		{"user/42", []string{"Disconnect…", "Disconnect"}, "disconnect a user", ofUser},
		{"user/42", []string{"Revoke tokens…", "Revoke"}, "revoke a user's tokens", ofUser},
		{"", []string{"Drain n1", "Drain n1"}, "drain", []string{""}},
		{"", []string{"Cancel drain of n1"}, "undo drain", []string{""}},
	} {
		if isPublic && step.screen == "" {
			continue // The public console cannot drain a node.
		}
		p.openConsole(console + "#/" + step.screen)
		for _, button := range step.buttons {
			p.click(button)
		}
		for _, query := range step.under {
			testkit.Eventually(t, step.action+" is the newest entry for "+query, func() bool {
				entries := n.AuditPage("?" + query).Entries
				return len(entries) > 0 && entries[0].Action == step.action && (entries[0].By == "ops") == isPublic
			})
		}
	}

	n.Push(inbox, "1", "")
	if all := n.AuditActions(""); strings.HasPrefix(all[0], "push") {
		t.Errorf("the audit log has a backend's push: %q", all)
	}
	if others := n.AuditActions("user=43"); len(others) > 0 {
		t.Errorf("the audit log of another user has %q", others)
	}
	p.openConsole(console + "#/user/42")
	p.click("audit log of this user")
	p.awaitText("tbody", "Disconnect a client of room-a, room-b, room-c, room-d: user 42")
	p.expectClean(strings.TrimSuffix(strings.TrimSuffix(console, "/"), "/console"))
}

// While a node is missing, each page says so, and claims nothing about that node's clients.
func TestConsoleWithMissingNode(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		c := testkit.NewCluster(t, testkit.ClusterConfig{Nodes: 2, HasFaults: true, Flags: roomFlags()})
		first, second := c.Members[0], c.Members[1]
		leaving := subscribeWithoutHeartbeats(second.Node, "room", signUser(t, "ben"))
		subscribeWithoutHeartbeats(second.Node, "room", signUser(t, "ada"))

		p := b.openHastyConsole(t, first.AdminURL("/#/user/ben"))
		p.click("Disconnect \u2068room\u2069 at " + leaving.LocalAddr().String())
		p.click("Disconnect")
		p.click("audit log of this user")
		p.awaitText("tbody", "Disconnect a client of room: user ben")

		p.search("ada")
		p.awaitText(".title", "Online")
		second.Kill()
		p.awaitText(".title", "Not known")
		p.awaitText("main", "No open connections on the other nodes")
		// The first list must be empty, so its filter excludes stray connections to the surviving
		// node.
		for screen, part := range map[string]string{"connections?key=room": "tbody", "keys": ".pager", "audit": ".pager", "key/room": ".title"} {
			p.openConsole(first.AdminURL("/#/" + screen))
			p.await(`/n2(, which)? did not respond/.test(document.querySelector(` + quoteJS(part) + `).innerText)`)
		}
		p.expectClean(first.AdminURL(""))
	})
}

// While the store fails, each page says what it cannot know, and recovers by itself.
func TestConsoleWithFailingStore(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		redis := server.StartDurableRedis(t)
		n := startRoomNode(t, "--store", "redis", "--redis.address", redis.Addr, "--store-timeout", "1s")
		n.Push("room", "first", "")
		subscribeWithoutHeartbeats(n, "room", signUser(t, "ada"))
		key := b.openHastyConsole(t, n.AdminURL("/#/key/room"))
		key.awaitText(".why", "first")

		redis.Kill()
		key.awaitText("#behind", "because messages cannot be read or stored")
		key.search("ben")
		key.awaitText("#toast", "The search has failed: messages cannot be read or stored")

		p := b.openConsoleTab(t, n.AdminURL("/"))
		p.awaitText("h1", "Failing")
		p.search("ada")
		p.awaitText(".title", "Online")
		p.openConsole(n.AdminURL("/#/connections"))
		p.awaitText("tbody", "ada")
		p.openConsole(n.AdminURL("/#/keys"))
		p.awaitText("main", "The node cannot respond now")

		redis.MustRestart()
		p.awaitText("tbody", "room")
		testkit.Eventually(t, "the store takes a push", func() bool { return n.TryPush("room", "second", "") == nil })
		key.awaitText(".messages", "second")
		key.awaitList("#behind", "")
		key.expectClean(n.AdminURL(""))
		p.expectClean(n.AdminURL(""))
	})
}
