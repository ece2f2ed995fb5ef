package contract

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/coder/websocket"
	"github.com/golang-jwt/jwt/v5"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/testkit"
	"gopush/internal/testkit/contract"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

const (
	// readerDepth is the nesting at which the JSON parsers of PHP and Swift stop, and eventDepth is
	// that of .NET.
	readerDepth, eventDepth = 512, 64

	// extremeUser publishes the extreme values, and has them in the personal key.
	extremeUser = "extreme"
)

// The test stores values at each limit of size and nesting, and values with odd bytes. It then
// reads their keys in every way. Each read must succeed, must be text that other languages can
// parse, and must reach the ordinary message behind the extreme ones.
func TestWhateverWasAcceptedCanBeRead(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, tt := range []struct {
		name    string
		store   storeKind
		release string // if not empty, this version stores the values
	}{
		{"embedded", onDisk, ""},
		{"release", onDisk, "0.13.0"}, // This is the last version that stored deeper JSON as JSON.
		{"redis", inRedis, ""},
		{"postgres", inSlowPostgres, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := settings{
				store: tt.store, hasEvents: true,
				lines:      personalSetting + "\nhooks.include_meta = true\nmax_devices_per_user = 100",
				namespaces: fmt.Sprintf("[[namespace]]\nprefix = %q\npublish = \"users\"\n", personalPrefix),
			}
			if tt.release != "" {
				s.binary = server.Release(t, tt.release)
			}
			w := startSite(t, s)
			x := &extremes{cell: &cell{t: t, site: w}, random: rand.New(rand.NewPCG(testenv.Seed(t), 0))}
			rooms := x.fillRooms()
			if tt.release != "" {
				if err := w.node.Stop(); err != nil {
					t.Fatal(err)
				}
				w.settings.binary = ""
				w.startNode(t, w.node.Dir)
			}

			x.readAsBackend(rooms)
			x.readMembers()
			// The stores differ only in what they return, and the paths only in how they encode it.
			for _, p := range contract.Paths() {
				if tt.store == onDisk && (readsStoredMessages(p) || p.Kind == contract.Subscription || p.Kind == contract.Notification) {
					t.Run(p.Name, func(t *testing.T) { x.readAsClient(&cell{t: t, site: w, path: p, kind: firstKind(p, 0)}, rooms) })
				}
			}
			x.readEvents()
			if log := w.node.Stderr.String(); strings.Contains(log, "panic") || strings.Contains(log, "level=ERROR") {
				t.Errorf("the node has logged an error:\n%.4000s", log)
			}
		})
	}
}

// extremes is a backend and its users, who store extreme values.
type extremes struct {
	*cell
	random *rand.Rand
}

// nested returns JSON with the given number of levels.
func (x *extremes) nested(depth int) string {
	// Only a few levels are objects, so that 1,000 levels fit into an event.
	objects := x.random.IntN(min(depth, 5))
	return strings.Repeat(`{"a":`, objects) + strings.Repeat("[", depth-objects) + strings.Repeat("]", depth-objects) + strings.Repeat("}", objects)
}

// oddText returns a random mixture of bytes that need an escape, or are not UTF-8.
func (x *extremes) oddText(pieces int) (text string) {
	all := []string{"\x00", "\x1b", "\x7f", "\r\n", "\n\n", `"`, `\`, "\u0085", "\u2028", "\ufeff", "\U0010ffff", "\xff", "\xc3", "\xed\xa0\x80", "%", "{"}
	for range pieces {
		text += all[x.random.IntN(len(all))]
	}
	return text
}

// values returns JSON around each limit of nesting, and JSON that strict parsers refuse.
func (x *extremes) values() []string {
	all := []string{"\"\xff\xed\xa0\x80\"", `"\ud800\u0000"`, "{\"a\":1,\r\n\"a\":\"\u2028\"}", "1e999999", "null"}
	for _, depth := range []int{eventDepth, message.MaxDepth, message.MaxDepth + 1, 1000, 9994 + x.random.IntN(3), 9997, 9998, 9999, 10_000} {
		all = append(all, x.nested(depth))
	}
	x.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// payloads returns x.values, and payloads that are not JSON.
func (x *extremes) payloads() []string {
	return append(x.values(), "", x.nested(10_001), strings.Repeat("[", 2000), x.oddText(1), x.oddText(50))
}

// fillRooms returns rooms by the prefixes of their keys. Each ends with an ordinary message.
func (x *extremes) fillRooms() map[string]*room {
	rooms := map[string]*room{}
	prefixes := []string{"users:", "token:", "users:stream:", "users:large:", personalPrefix}
	for _, channel := range []string{"private-", "private-cache-", "presence-"} {
		prefixes = append(prefixes, contract.PusherPrefix+channel)
	}
	for _, prefix := range prefixes {
		r := &room{c: &cell{t: x.t, site: x.site, path: &contract.Path{}}, key: prefix + extremeUser}
		if prefix == "users:stream:" {
			r.createStream()
		}
		if prefix == "users:large:" {
			x.pushLargest(r)
		} else {
			x.pushPayloads(r)
		}
		if prefix == "users:" || prefix == personalPrefix {
			x.pushOptions(r)
			x.publishAsClients(r)
		}
		r.push()
		rooms[prefix] = r
	}
	return rooms
}

// tryPush sends a request, and fails the test unless the node accepts it or refuses it with the
// status 400.
func (x *extremes) tryPush(path, body string, headers ...string) {
	x.t.Helper()
	if a := testkit.DoHTTP(x.t, "POST", x.node().AdminURL(path), body, headers...); a.Status/100 != 2 && a.Status != 400 {
		x.t.Fatalf("POST %.200s with %.200q answers %d %.200s", path, body, a.Status, a.Body)
	}
}

func (x *extremes) pushPayloads(r *room) {
	for _, payload := range x.payloads() {
		if r.isStream {
			x.tryPush(r.streamPath(), payload, "Content-Type", "application/json")
		} else {
			x.pushBytes(r, "expire=3600", payload)
		}
	}
}

func (x *extremes) pushBytes(r *room, query, payload string) {
	x.t.Helper()
	x.callAdmin("POST", "/v1/push/"+url.PathEscape(r.key)+"?"+query, payload, "Content-Type", "application/octet-stream")
}

// pushLargest pushes payloads of max_message_bytes. One becomes six times as long in JSON.
func (x *extremes) pushLargest(r *room) {
	const size = 1 << 20
	x.pushBytes(r, "", strings.Repeat("\x01", size))
	x.pushBytes(r, "", strings.Repeat("[", size/2)+strings.Repeat("]", size/2))
}

// pushOptions pushes extreme tags, names, options for phones and Redis fields, also for later.
func (x *extremes) pushOptions(r *room) {
	path := "/v1/push/" + url.PathEscape(r.key)
	for _, later := range []string{"", "&delay=3600"} {
		x.tryPush(path+"?tag="+url.QueryEscape(x.oddText(5)+":"+x.oddText(20))+later, "1")
		x.tryPush(path+"?replace="+url.QueryEscape(strings.Repeat("\u2028", message.MaxNameBytes/3))+later, "1")
		x.tryPush(path+"?phone="+url.QueryEscape(`{"expo":{"data":`+x.nested(1000)+`}}`)+later, "1")
	}
	for _, payload := range x.payloads() {
		x.pushBytes(r, "delay=3600", payload)
	}
	const tagOverhead = 16
	for _, value := range []string{`\u0000\ud800`, "\xff", strings.Repeat("x", message.MaxMetaBytes-tagOverhead-1)} {
		x.tryPush("/api/publish", fmt.Sprintf(`{"channel":%q,"data":1,"tags":{"a":"%s"}}`, r.key, value))
	}
	x.node().AskRedis("XADD", r.key, "*", x.oddText(5), x.oddText(20), "a", x.nested(10_000), "a", "")
}

// signRaw returns a JWT with exactly the given claims, which an encoder would refuse or mend.
func (x *extremes) signRaw(claims string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode([]byte(claims))
	signature, err := jwt.SigningMethodHS256.Sign(text, []byte(testkit.JWTSecret))
	if err != nil {
		x.t.Fatal(err)
	}
	return text + "." + encode(signature)
}

// connect returns a client with the given claims, or nil if the node refuses them.
func (x *extremes) connect(claims string) *testkit.WireClient {
	conn, _, err := websocket.Dial(x.t.Context(), "ws://"+x.node().Public[0]+"/connection/websocket", nil)
	if err != nil {
		x.t.Fatal(err)
	}
	x.t.Cleanup(func() { _ = conn.CloseNow() })
	conn.SetReadLimit(-1)
	c := &testkit.WireClient{T: x.t, Conn: conn}
	c.Send(c.Command("connect", `{"token":%q}`, x.signRaw(claims)))
	if reply := c.Next(); reply.IsClosed || reply.Error.Code != 0 {
		return nil
	}
	return c
}

// connectUsers connects a client for each extreme claim that the node accepts.
func (x *extremes) connectUsers() (clients []*testkit.WireClient) {
	claims := []string{`"sub":"a\u0000\ud800"`, "\"sub\":\"a\xff\"", `"sub":"` + strings.Repeat(`\"`, message.MaxUserBytes) + `"`}
	for _, value := range []string{"\"\xff\"", `"\ud800\u0000"`, x.nested(message.MaxDepth), x.nested(1000), x.nested(9997), x.nested(9999)} {
		claims = append(claims, fmt.Sprintf(`"sub":%q,"info":%s`, extremeUser, value), fmt.Sprintf(`"sub":%q,"meta":%s`, extremeUser, value))
	}
	claims = append(claims, fmt.Sprintf(`"sub":%q,"b64info":%q`, extremeUser, base64.StdEncoding.EncodeToString([]byte(x.nested(10_000)))))
	for _, claim := range claims {
		if c := x.connect("{" + claim + "}"); c != nil {
			clients = append(clients, c)
		} else if strings.Contains(claim, extremeUser) {
			x.t.Errorf("the claims %.100q are refused", claim)
		}
	}
	return clients
}

// ask sends a command, and returns its reply without parsing it.
func (x *extremes) ask(c *testkit.WireClient, name, format string, args ...any) string {
	x.t.Helper()
	c.Send(c.Command(name, format, args...))
	for ctx := testkit.TimeoutContext(x.t); ; {
		_, frame, err := c.Conn.Read(ctx)
		if err != nil {
			x.t.Fatalf("%s gets no reply: %v", name, err)
		}
		for line := range strings.Lines(string(frame)) {
			if strings.HasPrefix(line, fmt.Sprintf(`{"id":%d,`, c.LastID)) {
				return line
			}
		}
	}
}

// expectResult is like ask, but checks that the reply is a result that others can parse.
func (x *extremes) expectResult(c *testkit.WireClient, name, format string, args ...any) string {
	x.t.Helper()
	reply := x.ask(c, name, format, args...)
	if !strings.HasPrefix(reply, fmt.Sprintf(`{"id":%d,%q:`, c.LastID, name)) {
		x.t.Errorf("%s %.100s gets %.200s", name, fmt.Sprintf(format, args...), reply)
	}
	x.expectJSON(name, reply, readerDepth)
	return reply
}

// publishAsClients stores messages whose senders have extreme claims, and the deepest payload that
// fits into a command. It also sends those values to the hooks.
func (x *extremes) publishAsClients(r *room) {
	for _, c := range x.connectUsers() {
		for _, key := range []string{r.key, "publish-hook:" + extremeUser} {
			x.ask(c, "publish", `{"channel":%q,"data":1}`, key)
		}
		_ = c.Conn.CloseNow()
	}
	c := x.connect(`{"sub":"` + extremeUser + `"}`)
	defer c.Conn.CloseNow()
	for _, value := range []string{x.nested(message.MaxDepth), x.nested(9998)} {
		x.expectResult(c, "publish", `{"channel":%q,"data":%s}`, r.key, value)
		x.expectResult(c, "publish", `{"channel":"publish-hook:%s","data":%s}`, extremeUser, value)
		x.expectResult(c, "rpc", `{"method":"m","data":%s}`, value)
	}
}

// expectJSON checks that each line of text is JSON in UTF-8 with at most the given nesting.
func (c *cell) expectJSON(source, text string, depth int) {
	c.t.Helper()
	for line := range strings.Lines(text) {
		if !utf8.ValidString(line) {
			c.t.Errorf("%s has a line that is not UTF-8: %.200q", source, line)
		} else if !message.IsJSONWithin([]byte(line), depth) {
			c.t.Errorf("%s has a line that is not JSON of up to %d levels: %.200q", source, depth, line)
		}
	}
}

// get returns the body of a backend's request, which must be JSON that others can parse.
func (x *extremes) get(method, path, body string) string {
	x.t.Helper()
	a := testkit.DoHTTP(x.t, method, x.node().AdminURL(path), body)
	if a.Status != http.StatusOK || strings.HasPrefix(a.Body, `{"error"`) {
		x.t.Errorf("%s %s answers %d %.200s", method, path, a.Status, a.Body)
	}
	x.expectJSON(method+" "+path, a.Body, readerDepth)
	return a.Body
}

// getPages returns all pages of a list.
func (x *extremes) getPages(path string) (pages []string) {
	x.t.Helper()
	for query := ""; ; {
		pages = append(pages, x.get("GET", path+query, ""))
		var page struct{ Next string }
		if err := json.Unmarshal([]byte(pages[len(pages)-1]), &page); err != nil || page.Next == "" {
			return pages
		}
		query = "?after=" + url.QueryEscape(page.Next)
	}
}

func (x *extremes) readAsBackend(rooms map[string]*room) {
	for _, r := range rooms {
		path := "/v1/keys/" + url.PathEscape(r.key)
		for source, text := range map[string]string{
			"the list":     strings.Join(x.getPages(path+"/messages"), ""),
			"/api/history": x.get("POST", "/api/history", fmt.Sprintf(`{"channel":%q,"limit":100}`, r.key)),
			"XRANGE":       x.node().AskRedis("XRANGE", r.key, "-", "+"),
		} {
			if !strings.Contains(text, r.latest.Text) {
				x.t.Errorf("%s of %s lacks the last message: %.200q", source, r.key, text)
			}
		}
		x.getPages(path + "/scheduled")
		x.get("GET", path, "")
		x.get("GET", "/v1/why?key="+url.QueryEscape(r.key), "")
	}

	personal := rooms[personalPrefix]
	x.get("GET", "/v1/keys/"+url.PathEscape(personal.key)+"/inbox?limit=100&user="+extremeUser, "")
	if export := x.get("GET", "/v1/users/"+extremeUser+"/export", ""); !strings.Contains(export, personal.latest.Text) {
		x.t.Errorf("the export lacks the last message: %.200q", export)
	}

	// A client reads the largest messages one by one, because a reply has a limit.
	large := rooms["users:large:"]
	c := x.connect(`{"sub":"reader"}`)
	for offset := int64(0); offset != large.latest.ID; {
		var reply testkit.WireReply
		text := x.expectResult(c, "history", `{"channel":%q,"limit":1,"since":{"offset":%d,"epoch":"g"}}`, large.key, offset)
		if json.Unmarshal([]byte(text), &reply) != nil || len(reply.History.Publications) != 1 {
			x.t.Fatalf("the history after %d is %.200s", offset, text)
		}
		offset = reply.History.Publications[0].Offset
	}
}

// readMembers reads everything that describes the users with extreme claims.
func (x *extremes) readMembers() {
	const key = "users:members"
	watcher := testkit.OpenStream(x.t, x.node().Public[0], "/v1/sub/"+key+"?join_leave=1&token="+x.signRaw(`{"sub":"watcher"}`))
	id := x.node().PushID(key, "1", "")
	clients := x.connectUsers()
	for _, c := range clients {
		x.expectResult(c, "subscribe", `{"channel":%q,"join_leave":true}`, key)
		x.expectResult(c, "rpc", `{"method":"gopush.ack","data":{"key":%q,"id":%q,"device":"\"\u2028"}}`, key, id)
	}
	last := x.connect(`{"sub":"last-member"}`)
	x.expectResult(last, "subscribe", `{"channel":%q}`, key)
	for line := ""; !strings.Contains(line, "last-member"); {
		line = watcher.Line()
		x.expectJSON("a notice", line, readerDepth)
	}
	x.expectResult(last, "presence", `{"channel":%q}`, key)
	x.get("POST", "/api/presence", `{"channel":"`+key+`"}`)
	for _, path := range []string{
		"/v1/keys/" + key + "/presence", "/v1/keys/" + key + "/receipts", "/v1/why?key=" + key + "&id=" + id,
		"/v1/connections", "/v1/users/" + extremeUser, "/v1/users/" + extremeUser + "/export",
	} {
		x.get("GET", path, "")
	}
	for _, c := range clients {
		_ = c.Conn.CloseNow()
	}
}

// readAsClient reads the stored extremes through the path of c, and then new ones.
func (x *extremes) readAsClient(c *cell, rooms map[string]*room) {
	p, prefix := c.path, c.namespaceFor(c.kind)
	if p.Protocol == contract.Pusher {
		prefix = contract.PusherPrefix + p.Channel
	} else if p.UsesStreams {
		prefix = "users:stream:"
	}
	x = &extremes{c, x.random}

	if p.Kind == contract.Notification {
		x.expectNotifications()
		return
	}
	if beginsWithStoredMessages(p) {
		stored := *rooms[prefix]
		stored.c = c
		stored.prepare()
		if p.Name == "xinfo-stream" {
			stored.latest = contract.Message{} // This reply ends after ten messages.
		}
		x.expectFrames(stored.admit(stored.newUser()))
	}
	if p.Start == contract.AfterPosition && p.Kind == contract.Subscription && prefix == "users:" {
		large := *rooms["users:large:"]
		large.c = c
		large.prepare()
		client := large.newUser()
		client.Ask()
		// A reply of the Centrifuge protocol has a limit. The client then reads the history in
		// pages.
		testkit.Eventually(x.t, "the client gets past the largest messages", func() bool {
			return client.Has(large.latest.Text) || p.Protocol == contract.Centrifuge && client.HasGapNotice()
		})
	}
	if p.Kind == contract.Count {
		stored := *rooms[prefix]
		stored.c = c
		stored.expectStored(stored.newUser(), stored.latest, len(x.payloads()))
	}
	if p.IsLive() && !p.IsPoll {
		r := c.openRoom()
		client := r.admit(r.newUser())
		x.pushPayloads(r)
		r.expectDelivery(client, r.push())
		x.expectFrames(client)
	}
}

// expectFrames checks the frames that are JSON. The other protocols carry the bytes as they are.
func (x *extremes) expectFrames(client *contract.Client) {
	x.t.Helper()
	p := x.path
	// Older releases have accepted deeper values in a stream, which has no other form for them.
	isRaw := p.Protocol == contract.Redis || p.Name == "event-source-bare" || p.UsesStreams
	for _, frame := range client.Frames() {
		if frame = strings.TrimPrefix(frame, "data: "); strings.HasPrefix(frame, "{") && !isRaw {
			x.expectJSON(p.Name, frame, readerDepth)
		}
	}
}

// expectNotifications makes each payload the newest message of a key whose user is woken.
func (x *extremes) expectNotifications() {
	var clients []*contract.Client
	for _, payload := range x.payloads() {
		r := x.openRoom()
		clients = append(clients, r.admit(r.newUser()))
		x.pushBytes(r, "wake_after=1", payload)
	}
	for _, client := range clients {
		testkit.Eventually(x.t, "the user of "+client.Key+" is notified", func() bool { return client.Has("") })
		if client.Browser != nil {
			x.expectJSON("a notification", client.Browser.Requests()[0].Text, readerDepth)
		}
	}
}

// readEvents wakes a user for each payload, and reads the events. A webhook gets the same bytes.
func (x *extremes) readEvents() {
	var keys []string
	for i, payload := range x.payloads() {
		r := &room{key: personalPrefix + "sleeper" + strconv.Itoa(i)}
		x.pushBytes(r, "wake_after=1", payload)
		keys = append(keys, r.key)
	}
	var all string
	testkit.Eventually(x.t, "each payload has caused an event", func() bool {
		all = x.node().AskRedis("XRANGE", events.Key, "-", "+")
		return !slices.ContainsFunc(keys, func(key string) bool { return !strings.Contains(all, `"key":"`+key+`"`) })
	})
	for line := range strings.Lines(all) {
		if strings.HasPrefix(line, "{") {
			const batchLevels = 2
			x.expectJSON("an event", line, eventDepth-batchLevels)
		}
	}
	x.getPages("/v1/keys/" + url.PathEscape(events.Key) + "/messages")
}
