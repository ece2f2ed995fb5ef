package browser

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"
	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// A consoleList is a list of the console, together with the route that has the same items.
type consoleList struct {
	name, screen string
	// cells selects one element of each row, and text is the part of it that identifies the item.
	cells, text string
	button      string // shows the next page
	replaces    bool   // the next page replaces the rows

	path, items, field string // the route, its list, and the field of an item that text shows
	isUnordered        bool
	size               int
}

// expectList presses the button of l until the list ends, and compares the rows with the API.
// The focus must move to the first of the added rows.
func (p *tab) expectList(n *testkit.Node, l consoleList) {
	p.t.Helper()
	button := `[...document.querySelectorAll("main button")].find(b => b.textContent === ` + quoteJS(l.button) + ` && !b.disabled)`
	read := `JSON.stringify([...document.querySelectorAll(` + quoteJS(l.cells) + `)].map(e => ` + l.text + `))`
	var got []string
	for {
		var rows []string
		p.must(json.Unmarshal([]byte(p.evaluate(read)), &rows))
		if !l.replaces {
			got = nil
		}
		got = append(got, rows...)
		if len(got) > l.size || p.evaluate(`Boolean(window.pressed = `+button+`)`) == "false" {
			break
		}
		p.evaluate(`window.before = ` + read + `; pressed.focus()`)
		p.press("Enter")
		// The last page may only repeat items.
		hasNewRows := p.await(read+` !== before ? "rows" : !pressed.isConnected && "end"`) == "rows"
		if hasNewRows && !l.replaces {
			p.expectValue(`document.activeElement.closest("tr, li") === document.querySelectorAll(`+quoteJS(l.cells)+`)[`+strconv.Itoa(len(rows))+`].closest("tr, li")`, "true")
		}
	}
	p.expectValue(`document.activeElement === document.body`, "false")

	want := listFromAPI(n.WithT(p.t), l)
	if l.isUnordered {
		slices.Sort(got)
		slices.Sort(want)
	}
	if len(want) != l.size || !slices.Equal(got, want) {
		p.t.Errorf("the console lists %d items and the API %d, want the same %d:\n%.300s\n%.300s", len(got), len(want), l.size, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// listFromAPI returns the field of each item on all pages of the route of l.
func listFromAPI(n *testkit.Node, l consoleList) (values []string) {
	n.T.Helper()
	for after := ""; ; {
		page := testkit.ParseJSON[jsonObject](n.T, testkit.DoHTTP(n.T, "GET", n.AdminURL(l.path+after), ""))
		items, _ := page[l.items].([]any)
		for _, item := range items {
			if object, ok := item.(jsonObject); ok {
				item = object[l.field]
			}
			values = append(values, fmt.Sprint(item))
		}
		next, _ := page["next"].(string)
		if next == "" {
			return values
		}
		after = "&after=" + url.QueryEscape(next)
	}
}

// mustSend sends a request to a node, and fails the test unless it succeeds.
func mustSend(t *testing.T, method, url, body string) {
	t.Helper()
	if a := testkit.DoHTTP(t, method, url, body); a.Status >= http.StatusMultipleChoices {
		t.Fatalf("%s %s answers %d %s", method, url, a.Status, a.Body)
	}
}

// pushToKeys stores a message for each of count keys whose names begin with "key-".
func pushToKeys(n *testkit.Node, count int) {
	n.T.Helper()
	messages := make([]string, count)
	for i := range messages {
		messages[i] = fmt.Sprintf(`{"key":"key-%04d","payload":1}`, i)
	}
	mustSend(n.T, "POST", n.AdminURL("/v1/push"), `{"messages":[`+strings.Join(messages, ",")+`]}`)
}

func keyList(size int) consoleList {
	return consoleList{
		name: "keys", screen: "keys?prefix=key-", cells: "tbody a", text: "e.textContent", button: "More keys",
		path: "/v1/keys?prefix=key-", items: "keys", field: "key", isUnordered: true, size: size,
	}
}

// The list of keys shows each key once, although a push changes their order between two pages.
func consolePaging(t *testing.T, b *browser) {
	n := testkit.StartNode(t)
	pushToKeys(n, 361)
	p := b.openConsoleTab(t, n.AdminURL("/#/"+keyList(361).screen))
	n.PushBatch("key-0360", 50)
	p.expectList(n, keyList(361))
	p.expectClean(n.AdminURL(""))
}

// signUser returns a connection token for user.
func signUser(t *testing.T, user string) string {
	t.Helper()
	token, err := signer.NewWithClaims(signer.SigningMethodHS256, signer.MapClaims{"sub": user}).SignedString([]byte(testkit.JWTSecret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

const crowdedPusherSecret = "the secret of the crowded app"

// joinPusherChannel connects user to the presence channel "presence-hall".
func joinPusherChannel(t *testing.T, n *testkit.Node, user string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, _, err := websocket.Dial(t.Context(), "ws://"+n.Public[0]+"/app/crowded?protocol=7", nil)
	must(err)
	t.Cleanup(func() { _ = conn.CloseNow() })
	var event struct{ Data string }
	must(wsjson.Read(t.Context(), conn, &event))
	var socket struct {
		ID string `json:"socket_id"`
	}
	must(json.Unmarshal([]byte(event.Data), &socket))

	member, mac := `{"user_id":"`+user+`"}`, hmac.New(sha256.New, []byte(crowdedPusherSecret))
	mac.Write([]byte(socket.ID + ":presence-hall:" + member))
	request := jsonObject{"channel": "presence-hall", "channel_data": member, "auth": fmt.Sprintf("crowded:%x", mac.Sum(nil))}
	must(wsjson.Write(t.Context(), conn, jsonObject{"event": "pusher:subscribe", "data": request}))
	must(wsjson.Read(t.Context(), conn, &event))
}

// startCrowdedNode returns a node on which each list has ten times the items of the console's page.
func startCrowdedNode(t *testing.T) *testkit.Node {
	service := testkit.StartPushService(t, nil)
	n := testkit.StartNode(t, append(service.Flags(), "--store", "memory", "--jwt.hmac-secret", testkit.JWTSecret,
		"--pusher", `[{"id":"1","key":"crowded","secret":"`+crowdedPusherSecret+`"}]`,
		"--namespace", `[{"prefix":"room","subscribe":"users","presence":"users"},{"prefix":"inbox:#","inbox":true}]`)...)
	pushToKeys(n, 1000)
	n.PushBatch("room-log", 500)
	n.Push("room-work", "1", "")
	for i := range 1000 {
		name := fmt.Sprintf("name-%04d", i)
		mustSend(t, "DELETE", n.AdminURL("/v1/keys/"+name+"/messages"), "")
		subscribeWithoutHeartbeats(n, "room", signUser(t, "ada"))
		n.AskRedis("XGROUP", "CREATE", "room-work", name, "0")
		if i < 500 {
			mustSend(t, "POST", n.AdminURL("/v1/keys/room-work/receipts?user="+name), "")
			mustSend(t, "POST", n.PublicURL("/v1/webpush/room-work?token="+signUser(t, name)), service.NewBrowser().JSON())
			mustSend(t, "POST", n.AdminURL("/v1/push/room-later?delay=3600&schedule="+name), "1")
			joinPusherChannel(t, n, name)
		}
		if i < 250 {
			n.Push("inbox:%23ben", `{"title":"`+name+`"}`, "")
			mustSend(t, "POST", n.AdminURL("/v1/push/inbox:%23ben?delay=3600&schedule="+name), "1")
		}
	}
	return n
}

func crowdedLists() []consoleList {
	cell := func(panel string, column int) string {
		return fmt.Sprintf(`section[aria-label=%q] tbody td:nth-child(%d)`, panel, column)
	}
	const text = "e.textContent"
	return []consoleList{
		// The members come first, because their connections answer no pings.
		{
			name: "members", screen: "key/pusher:1:presence-hall", cells: cell("Members", 1), text: text, button: "More members",
			path: "/v1/keys/pusher:1:presence-hall/connections?limit=1000", items: "members", size: 500,
		},
		keyList(1000),
		{
			name: "audit log", screen: "audit", cells: "tbody a", text: `"[" + e.textContent + "]"`, button: "More entries",
			path: "/v1/audit?", items: "entries", field: "keys", size: 1000,
		},
		{
			name: "connections", screen: "connections?key=room", cells: cell("Connections", 3), text: text, button: "Next", replaces: true,
			path: "/v1/connections?key=room", items: "connections", field: "address", size: 1000,
		},
		{
			name: "connections of a user", screen: "user/ada", cells: cell("Connections of this user", 3), text: text, button: "More connections",
			path: "/v1/connections?user=ada&sort=connected", items: "connections", field: "address", size: 1000,
		},
		{
			name: "connections of a key", screen: "key/room", cells: cell("Connections of this key", 2), text: text, button: "More connections",
			path: "/v1/keys/room/connections?limit=1000", items: "connections", field: "address", isUnordered: true, size: 1000,
		},
		{
			name: "presence", screen: "key/room", cells: cell("Presence", 2), text: text, button: "More clients",
			path: "/v1/keys/room/presence?", items: "clients", field: "client", size: 1000,
		},
		{
			name: "messages", screen: "key/room-log", cells: ".messages .text", text: `"map[" + e.textContent.replace(" ", "") + "]"`, button: "More messages",
			path: "/v1/keys/room-log/messages?reverse=1&limit=1000", items: "messages", field: "payload", size: 500,
		},
		{
			name: "receipts", screen: "key/room-work", cells: cell("Receipts", 1), text: text, button: "More receipts",
			path: "/v1/keys/room-work/receipts?", items: "receipts", field: "user", size: 500,
		},
		{
			name: "Web Push", screen: "key/room-work", cells: cell("Web Push subscriptions", 1), text: text, button: "More subscriptions",
			path: "/v1/keys/room-work/webpush?", items: "subscriptions", field: "user", size: 500,
		},
		{
			name: "groups", screen: "key/room-work", cells: cell("Consumer groups", 1), text: text, button: "More groups",
			path: "/v1/keys/room-work/groups?", items: "groups", field: "name", size: 1000,
		},
		{
			name: "scheduled pushes", screen: "key/room-later", cells: cell("Scheduled pushes", 3), text: text, button: "More pushes",
			path: "/v1/why?key=room-later&limit=1000", items: "scheduled", field: "text", size: 500,
		},
		{
			name: "notifications", screen: "user/ben", cells: cell("Notifications", 2) + " > div", text: text, button: "More notifications",
			path: "/v1/users/ben/notifications?titles=true&limit=1000", items: "notifications", field: "title", size: 250,
		},
		{
			name: "scheduled pushes of a user", screen: "user/ben", cells: cell("Scheduled and cancelled", 3), text: text, button: "More pushes",
			path: "/v1/users/ben/notifications?limit=1000", items: "scheduled", field: "text", size: 250,
		},
	}
}

// tabTo presses Tab until the focus is on a control whose label or text begins with name.
func (p *tab) tabTo(name string) {
	p.t.Helper()
	const label = `(e => e === document.body ? "" : e.getAttribute("aria-label") ?? e.innerText)(document.activeElement)`
	for range 60 {
		p.press("Tab")
		if strings.HasPrefix(p.evaluate(label), name) {
			return
		}
	}
	p.t.Fatalf("Tab does not reach %q", name)
}

// On a crowded node, each list can be read to its end, and the keyboard reaches each page.
func TestAloneConsoleOnCrowdedNode(t *testing.T) {
	testenv.Slow(t)
	forEachBrowser(t, func(t *testing.T, b *browser) {
		n := startCrowdedNode(t)
		for _, l := range crowdedLists() {
			t.Run(l.name, func(t *testing.T) {
				p := b.openConsoleTab(t, n.AdminURL("/#/"+l.screen))
				p.expectList(n, l)
				p.expectClean(n.AdminURL(""))
			})
		}

		t.Run("keyboard", func(t *testing.T) {
			p := b.openConsoleTab(t, n.AdminURL("/#/keys?prefix=room-log"))
			for _, step := range []struct{ control, title string }{
				{"Skip to content", "Keys"},
				{"room-log", "room-log"},
				{"audit log of this key", "Audit"},
				{"Overview", "Overview"},
				{"See all slow clients", "Connections"},
				{"Try it", "Try it"},
				{"Audit", "Audit"},
			} {
				p.tabTo(step.control)
				p.press("Enter")
				p.await(`document.title === ` + quoteJS(step.title+" · gopush") + ` && document.activeElement.id === "main"`)
			}
			p.search("ada")
			p.awaitText("h1", "User ada")
			p.press("3")
			p.awaitText("h1", "Keys")
			p.expectClicks(0)
		})

		// Both clicks of a double click arrive before the response to the first one.
		t.Run("double click", func(t *testing.T) {
			p := b.openConsoleTab(t, n.AdminURL("/#/connections?key=room"))
			p.evaluate(`{ const next = document.querySelector(".pager button:last-child"); next.click(); next.click(); }`)
			p.awaitText(".pager", "51 to 100")
			p.click("Previous")
			p.await(`document.querySelector(".pager span").innerText === "1 to 50"`)
		})
	})
}

func TestConsoleExplainsAMessageBesideALongList(t *testing.T) {
	inFirstBrowser(t, func(t *testing.T, b *browser) {
		n := testkit.StartNode(t)
		n.PushBatch("k", 50)
		p := b.openConsoleTab(t, n.AdminURL("/#/key/k"))
		p.resize(1100, 700)
		p.pressOn(".messages li:last-child button")
		p.awaitText(".why", "Pushed")
		p.expectValue(`document.querySelector(".why").getBoundingClientRect().top > 0`, "true")
	})
}
