package apps

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coder/websocket"
	signer "github.com/golang-jwt/jwt/v5"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

var (
	importCases    = flag.Int("import-cases", 16, "number of random configurations in TestImportDecidesAsCentrifugo")
	realCentrifugo = flag.String("centrifugo", "", "program of Centrifugo 6 with which TestImportDecidesAsCentrifugo checks its model, instead of gopush")
)

// TestImportDecidesAsCentrifugo imports random configurations, starts a node with each result, and
// compares the node's answers to random requests with those of the model.
func TestImportDecidesAsCentrifugo(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	seed, backend := testenv.Seed(t), startModelBackend(t)
	seen := map[string]bool{}
	for i := range *importCases {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			version := 6
			if i%4 == 3 && *realCentrifugo == "" {
				version = 5
			}
			d := dice{rand.New(rand.NewPCG(seed, uint64(i)))}
			s := startImported(t, d, randomModelConfig(d, version), backend)
			for s.seen = seen; s.sessions < 40 && !t.Failed(); s.sessions++ {
				s.runSession()
			}
		})
	}
	for _, outcome := range []string{
		"connect ok", "connect 3500", "connect 3501", "subscribe ok", "subscribe 102", "subscribe 103", "subscribe 107", "subscribe 451",
		"publish ok", "publish 103", "history ok", "history 103", "history 108", "presence ok", "presence 103", "presence 108",
		"recovers true", "recovers false", "joins true", "rpc 108", "origin false",
	} {
		if !seen[outcome] && !t.Failed() {
			t.Errorf("no request had the outcome %q, so the cases are too few", outcome)
		}
	}
}

// startModelBackend starts the proxies that the model describes, and returns their common URL.
func startModelBackend(t *testing.T) string {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call struct {
			User, Channel, Method string
			Data                  struct{ As string } // the user that the connect proxy answers with
		}
		_ = json.NewDecoder(r.Body).Decode(&call)
		switch {
		case call.Method != "" || cmp.Or(call.User, call.Data.As) == refusedUser:
			fmt.Fprintf(w, `{"error":{"code":%s,"message":"refused"}}`, proxyRefusals[strings.TrimPrefix(r.URL.Path, "/")])
		case call.Channel != "":
			fmt.Fprint(w, `{"result":{}}`)
		case call.Data.As != "":
			fmt.Fprintf(w, `{"result":{"user":%q}}`, call.Data.As)
		default:
			fmt.Fprint(w, `{}`)
		}
	}))
	t.Cleanup(backend.Close)
	return backend.URL
}

// importedServer is a server that must decide as its model does.
type importedServer struct {
	t *testing.T
	dice
	model       *modelConfig
	public, api string // addresses
	sessions    int
	seen        map[string]bool // the kinds of outcomes that have been compared
	log         []string        // the requests of the current session
}

func startImported(t *testing.T, d dice, model *modelConfig, backend string) *importedServer {
	doc := model.document(backend)
	environ := moveToVariables(d, model.version, doc, "CENTRIFUGO_")
	name, content, err := encodeDocument(d, doc)
	if err != nil {
		t.Fatal(err)
	}
	file, s := filepath.Join(t.TempDir(), name), &importedServer{t: t, dice: d, model: model}
	testkit.WriteFile(t, file, content)
	if *realCentrifugo != "" {
		s.public = startRealCentrifugo(t, file, environ)
		s.api = s.public
		return s
	}
	command := testkit.StartCommand(t, environ, "", "import", "centrifugo", file)
	if code, notes := command.Wait(), command.Stderr.String(); code != 0 || strings.Contains(notes, "Unknown") {
		t.Fatalf("the import exits with %d:\n%s\n%s\n%q", code, notes, content, environ)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("Centrifugo's configuration:\n%s\n%q\n\n%s", content, environ, command.Stdout)
		}
	})
	testkit.WriteFile(t, file+".gopush", []byte(command.Stdout.String()))
	n := testkit.StartNode(t, "--config", file+".gopush", "--store", "memory", "--first-packet-timeout", testkit.WaitTimeout.String())
	s.public, s.api = n.Public[0], n.Admin[0]
	return s
}

// startRealCentrifugo runs Centrifugo on loopback until the test ends, and returns its address.
func startRealCentrifugo(t *testing.T, file string, environ []string) string {
	address := testenv.FreeAddress(t)
	host, port, _ := net.SplitHostPort(address)
	server := exec.CommandContext(t.Context(), *realCentrifugo, "--config", file, "--http_server.address", host, "--http_server.port", port, "--log.level", "fatal")
	server.Env, server.Stdout, server.Stderr = append(environ, "CENTRIFUGO_USAGE_STATS_DISABLED=true"), os.Stderr, os.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })
	testkit.Eventually(t, "Centrifugo listens", func() bool { return testkit.AcceptsConnections(address) })
	return address
}

// expect compares an outcome with that of the model, and reports whether the two are equal.
func (s *importedServer) expect(what string, got, want any) bool {
	s.t.Helper()
	s.seen[fmt.Sprint(what, " ", want)] = true
	if got != want {
		s.t.Errorf("%s: got %v, but the model has %v, after\n%s", what, got, want, strings.Join(s.log, "\n"))
	}
	return got == want
}

// runSession connects a random client, and lets it send random commands about a few channels.
func (s *importedServer) runSession() {
	s.log = nil
	channels := []string{randomChannel(s.dice), randomChannel(s.dice)}
	c := s.connect(channels[0])
	if c == nil {
		return
	}
	for i, channel := range channels {
		// The import reports that gopush closes the personal channels of other users.
		if s.model.personalChannel && strings.HasPrefix(channel, "#") && channel != "#"+c.model.user {
			channels[i] = "user" + channel
		}
	}
	defer c.conn.CloseNow()
	for i := 0; i < 16 && !c.isClosed && !s.t.Failed(); i++ {
		channel := pickOne(s.dice, channels...)
		switch command := pickOne(s.dice, "subscribe", "subscribe", "subscribe", "unsubscribe", "publish", "history", "presence", "presence_stats", "rpc", "api"); command {
		case "subscribe":
			c.subscribe(channel)
		case "unsubscribe":
			s.expect(command, c.ask(command, optionTable{"channel": channel}).code, "ok")
			delete(c.model.subscribed, channel)
		case "rpc":
			method := pickOne(s.dice, "sum", "billing:pay", "unknown:pay")
			s.expect(command, c.ask(command, optionTable{"method": method, "data": optionTable{}}).code, s.model.call(method))
		case "api":
			method := pickOne(s.dice, "publish", "history", "presence", "presence_stats")
			s.expect("api "+method, s.callAPI(method, channel).code, s.model.callAPI(method, channel))
		default:
			s.expect(command, c.ask(command, optionTable{"channel": channel, "data": optionTable{}}).code, c.model.use(command, channel))
		}
	}
}

// modelReply holds the parts of a server's answer that the test compares.
type modelReply struct {
	code         string // "ok", or the code of the error or disconnect
	Client       string
	Subs         map[string]any
	Offset       json.Number
	Epoch        string
	Delta        bool
	Publications []any
}

// parseModelReply parses an answer whose result is in the given member.
func (s *importedServer) parseModelReply(members map[string]json.RawMessage, member string) (reply modelReply) {
	var failure struct{ Code json.Number }
	if text, ok := members["error"]; ok && json.Unmarshal(text, &failure) == nil {
		return modelReply{code: failure.Code.String()}
	}
	if text, ok := members[member]; ok {
		if err := json.Unmarshal(text, &reply); err != nil {
			s.t.Fatalf("%s: %v", text, err)
		}
	}
	reply.code = "ok"
	return reply
}

func (s *importedServer) callAPI(method, channel string) modelReply {
	body, _ := json.Marshal(optionTable{"channel": channel, "data": optionTable{}, "tags": optionTable{"kind": "news"}})
	s.log = append(s.log, fmt.Sprintf("/api/%s %s", method, body))
	response, err := testkit.HTTPClient().Post("http://"+s.api+"/api/"+method+"?api_key="+modelAPIKey, "application/json", bytes.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	var members map[string]json.RawMessage
	if err := json.NewDecoder(response.Body).Decode(&members); err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("/api/%s answers %s: %v", method, response.Status, err)
	}
	return s.parseModelReply(members, "result")
}

// sign returns a JWT, or "" for no token. The user is in the given claim, and another user is in
// the claim that the server must ignore.
func (s *importedServer) sign(token *modelToken, userClaim string) string {
	if token == nil {
		return ""
	}
	claims := signer.MapClaims{"sub": "43", "user_id": "43"}
	claims[cmp.Or(userClaim, "sub")] = token.user
	if token.channel != "" {
		claims["channel"] = token.channel
	} else if token.channels != nil {
		claims["channels"] = token.channels
	}
	s.log = append(s.log, fmt.Sprintf("token %v, signed with %q", claims, token.secret))
	text, err := signer.NewWithClaims(signer.SigningMethodHS256, claims).SignedString([]byte(token.secret))
	if err != nil {
		s.t.Fatal(err)
	}
	return text
}

// importedClient is a connection to a server, and the same connection in the model.
type importedClient struct {
	*importedServer
	model    *modelClient
	conn     *websocket.Conn
	name     string // the client ID
	lastID   int
	isClosed bool
	mayJoin  map[string]bool // the channels in which the client has been entitled to joins
	joined   map[string]bool // the channels in which the client has got its own join
}

// connect connects a random client, whose token may name the given channel. It returns nil if the
// client is refused.
func (s *importedServer) connect(channel string) *importedClient {
	origin := pickOne(s.dice, "https://app.example", "https://a.example.com", "http://localhost:3000", "", "", "", "", "", "", "", "", "")
	s.log = append(s.log, "origin "+origin)
	options := &websocket.DialOptions{HTTPHeader: http.Header{}}
	if origin != "" {
		options.HTTPHeader.Set("Origin", origin)
	}
	conn, _, err := websocket.Dial(testkit.TimeoutContext(s.t), "ws://"+s.public+"/connection/websocket", options)
	s.expect("origin", err == nil, s.model.allowsOrigin(origin))
	if err != nil {
		return nil
	}
	user, token := pickOne(s.dice, "42", "42", "43", refusedUser, ""), (*modelToken)(nil)
	if !s.oneIn(3) {
		token = &modelToken{user: user, secret: s.model.secret}
		if s.oneIn(12) {
			token.secret = cmp.Or(s.model.subscriptionSecret, testkit.OtherSecret)
		}
		// For a token that is both anonymous and for an unknown channel, gopush and Centrifugo give
		// different reasons for refusing it.
		if s.oneIn(6) && (user != "" || !s.model.noAnonymousTokens) {
			token.channels = []string{channel}
		}
	}
	c := &importedClient{importedServer: s, conn: conn, mayJoin: map[string]bool{}, joined: map[string]bool{}}
	model, want := s.model.connect(token, user)
	for channel := range maps.Keys(cmp.Or(model, new(modelClient)).subscribed) {
		ns, _, _ := s.model.namespaceOf(channel)
		c.mayJoin[channel] = ns.on["join_leave"] && ns.on["force_push_join_leave"]
	}
	reply := c.ask("connect", optionTable{"token": s.sign(token, s.model.userClaim), "data": optionTable{"as": user}})
	if !s.expect("connect", reply.code, want) || model == nil {
		conn.CloseNow()
		return nil
	}
	c.model, c.name = model, reply.Client
	s.expect("subs", fmt.Sprint(slices.Sorted(maps.Keys(reply.Subs))), fmt.Sprint(slices.Sorted(maps.Keys(model.subscribed))))
	return c
}

// randomSubscribe returns a request for a channel, with a valid token, an invalid one or none.
func (c *importedClient) randomSubscribe(channel string) modelSubscribe {
	config := c.model.config
	r := modelSubscribe{channel: channel, recoverable: c.oneIn(2), joinLeave: c.oneIn(2), filter: c.oneIn(6)}
	r.delta = !r.filter && c.oneIn(4)
	ns, _, _ := config.namespaceOf(channel)
	// The import reports that gopush is stricter in this one combination, so a token decides there.
	isStricter := config.insecure && ns.subscribeProxy != "" && ns.on["allow_user_limited_channels"] && strings.Contains(channel, "#")
	if isStricter || c.oneIn(3) {
		r.token = &modelToken{user: c.model.user, channel: channel, secret: cmp.Or(config.subscriptionSecret, config.secret)}
		switch c.IntN(16) {
		case 0:
			r.token.user = "44"
		case 1:
			r.token.channel = "chat:other"
		case 2:
			r.token.secret = pickOne(c.dice, config.secret, testkit.OtherSecret)
		}
	}
	return r
}

// subscribe sends a random subscription. If the channel has a history, the client asks for a
// message that was published before.
func (c *importedClient) subscribe(channel string) {
	r, config := c.randomSubscribe(channel), c.model.config
	userClaim := config.userClaim
	if config.subscriptionSecret != "" {
		userClaim = ""
	}
	request := optionTable{"channel": channel, "token": c.sign(r.token, userClaim), "recoverable": r.recoverable, "join_leave": r.joinLeave}
	if ns, _, _ := config.namespaceOf(channel); ns.hasHistory {
		position := c.callAPI("publish", channel)
		c.callAPI("publish", channel)
		request["recover"], request["offset"], request["epoch"] = true, position.Offset, position.Epoch
	}
	if r.filter {
		request["tf"] = optionTable{"key": "kind", "cmp": "eq", "val": "news"}
	} else if r.delta {
		request["delta"] = "fossil"
	}
	want, code := c.model.subscribe(r)
	c.mayJoin[channel] = c.mayJoin[channel] || want.joins
	reply := c.ask("subscribe", request)
	if ns, _, _ := config.namespaceOf(channel); r.filter && !ns.on["allow_tags_filter"] && code != "ok" && reply.code == "107" {
		code = "107" // If a request has two faults, gopush reports the filter first.
	}
	if !c.expect("subscribe", reply.code, code) || code != "ok" {
		return
	}
	c.expect("recovers", len(reply.Publications) > 0, want.recovers)
	c.expect("deltas", reply.Delta, want.deltas)
	for want.joins && !c.joined[channel] && !c.isClosed {
		c.read("")
	}
	if want.joins {
		c.expect("joins", c.joined[channel], true)
	}
}

// ask sends a command and returns its reply.
func (c *importedClient) ask(command string, parameters optionTable) modelReply {
	c.lastID++
	line, _ := json.Marshal(optionTable{"id": c.lastID, command: parameters})
	c.log = append(c.log, string(line))
	if err := c.conn.Write(testkit.TimeoutContext(c.t), websocket.MessageText, line); err != nil {
		c.t.Fatal(err)
	}
	for {
		if reply := c.read(command); reply.code != "" {
			return reply
		}
	}
}

// read reads one frame, and returns the reply to the last command if the frame has it. It checks
// that the client is entitled to each join that it gets.
func (c *importedClient) read(command string) (reply modelReply) {
	_, frame, err := c.conn.Read(testkit.TimeoutContext(c.t))
	if err != nil {
		c.isClosed, c.log = true, append(c.log, err.Error())
		return modelReply{code: fmt.Sprint(int(websocket.CloseStatus(err)))}
	}
	for line := range bytes.Lines(frame) {
		var members map[string]json.RawMessage
		var message struct {
			ID   int
			Push struct {
				Channel string
				Join    *struct{ Info struct{ Client string } }
			}
		}
		if err := cmp.Or(json.Unmarshal(line, &members), json.Unmarshal(line, &message)); err != nil {
			c.t.Fatalf("%s: %v", line, err)
		}
		if push := message.Push; push.Join != nil {
			c.expect("joins", true, c.mayJoin[push.Channel])
			c.joined[push.Channel] = c.joined[push.Channel] || push.Join.Info.Client == c.name
		} else if message.ID == c.lastID {
			reply = c.parseModelReply(members, command)
		}
	}
	return reply
}
