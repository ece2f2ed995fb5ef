package clients

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// pipelineDelay is the time that the store and the hooks take, so that commands queue up behind
// them.
const pipelineDelay = time.Millisecond

const pipelineConfig = `
client_publish_rate = 0
client_publish_bytes = 0
max_pending_bytes = "16MiB"

[[namespace]]
prefix = "open:"
subscribe = "everybody"
publish = "everybody"

[[namespace]]
prefix = "hook:"
subscribe = "backend"
publish = "backend"

[[namespace]]
prefix = "token:"
subscribe = "token"

[[pusher]]
id = "1"
key = "app-key"
secret = "a long secret of the app"
client_events = true
`

// Whatever a client may send, in whatever pieces, gets its answer. The commands wait for the store,
// for hooks, and for checks of registered tokens, which read the store too.
func TestRandomPipelinesAreAnswered(t *testing.T) {
	t.Parallel()
	seed := testenv.Seed(t)
	store := testkit.NewFaultProxy(t, server.StartRedis(t).Addr)
	store.SetDelay(pipelineDelay)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		time.Sleep(pipelineDelay)
		fmt.Fprint(w, `{"result":{}}`)
	}))
	t.Cleanup(backend.Close)
	config := filepath.Join(t.TempDir(), "gopush.toml")
	testkit.WriteFile(t, config, []byte(pipelineConfig))
	cert, key, pool := testkit.SelfSigned(t, t.TempDir())

	// The engine "auto" sends with io_uring where the system allows that.
	for _, engine := range append([]string{"auto"}, testkit.Engines...) {
		t.Run(engine, func(t *testing.T) { // The nodes share the store, so they run in turn.
			n := testkit.StartNode(t, "--config", config, "--engine", engine, "--jwt.hmac-secret", testkit.JWTSecret,
				"--store", "redis", "--redis.address", store.Addr(), "--public", testkit.TLSListener("127.0.0.1:0", cert, key, ""),
				"--hooks.subscribe", backend.URL, "--hooks.publish", backend.URL, "--hooks.rpc", backend.URL, "--hooks.timeout", "20s")
			for name, begin := range pipelineProtocols {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					for round := range testenv.Seeds(12) {
						p := &pipeline{t: t, node: n, rand: rand.New(rand.NewPCG(seed, round)), name: fmt.Sprint(engine, name, round)}
						if round%3 == 2 {
							p.tls = &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}
						}
						p.run(begin(p))
					}
				})
			}
		})
	}
}

var pipelineProtocols = map[string]func(*pipeline) commandSource{
	"Centrifuge":   centrifugePipeline,
	"emulation":    emulationPipeline,
	"Pusher":       pusherPipeline,
	"WebSocket":    webSocketPipeline,
	"TCP":          tcpPipeline,
	"Redis":        redisPipeline,
	"public_Redis": publicRedisPipeline,
	"HTTP":         httpPipeline,
}

// A commandSource returns a random command as it is sent, and a part of its answer.
type commandSource func(id int) (command, answer string)

// pipeline is a connection that sends all its commands without waiting for answers.
type pipeline struct {
	t    *testing.T
	node *testkit.Node
	rand *rand.Rand
	name string      // is unique, and may be part of a key
	tls  *tls.Config // nil for a connection without TLS

	conn      *testkit.RawConn
	next      func() string // reads one or more answers, separated by newlines
	isOrdered bool
	input     string
	answers   []string
}

// add appends a command to the input. It expects an answer unless that is empty.
func (p *pipeline) add(command, answer string) {
	p.input += command
	if answer != "" {
		p.answers = append(p.answers, answer)
	}
}

func (p *pipeline) run(source commandSource) {
	for id := range 24 {
		p.add(source(10 + id))
	}
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for rest := p.input; rest != ""; runtime.Gosched() {
			n := min(len(rest), 1+p.rand.IntN(1<<p.rand.IntN(18)))
			p.conn.TrySend(rest[:n])
			rest = rest[n:]
		}
	}()
	defer func() {
		p.conn.Close()
		<-sent
		if len(p.answers) > 0 {
			p.t.Logf("the pipeline %s lacks the answers %.30q", p.name, p.answers)
		}
	}()

	for len(p.answers) > 0 {
		for got := range strings.Lines(p.next()) {
			i := slices.IndexFunc(p.answers, func(want string) bool { return strings.Contains(got, want) })
			switch {
			case strings.TrimSpace(got) == "{}": // Centrifuge's ping
			case i < 0 || i > 0 && p.isOrdered:
				p.t.Fatalf("unexpected answer %.200q", got)
			default:
				p.answers = slices.Delete(p.answers, i, i+1)
			}
		}
	}
}

// padding returns a text that is usually short, and otherwise has up to limit bytes.
func (p *pipeline) padding(limit int) string {
	if p.rand.IntN(3) > 0 {
		limit = 20
	}
	return strings.Repeat("x", 1+p.rand.IntN(limit))
}

func (p *pipeline) dialPublic() {
	if p.tls == nil {
		p.conn = testkit.Dial(p.t, p.node.Public[0])
	} else {
		p.conn = testkit.NewConn(p.t, tls.Client(testkit.Dial(p.t, p.node.Public[1]).Conn, p.tls))
	}
}

// upgrade opens a WebSocket with the given target.
func (p *pipeline) upgrade(target string) {
	p.dialPublic()
	_, headers, _ := strings.Cut(testkit.WSHandshake("", ""), "\r\n")
	p.conn.Send("GET " + target + " HTTP/1.1\r\n" + headers)
	socket := p.conn.ReadUpgrade()
	p.next = func() string {
		switch first, payload := socket.ReadFrame(); first {
		case testkit.FinBit | testkit.OpPong:
			return ""
		case testkit.FinBit | testkit.OpText:
			return payload
		default:
			return fmt.Sprintf("the frame %#x %q", first, payload)
		}
	}
}

// frames returns a message as one or more fragments, with pings between them.
func (p *pipeline) frames(text string) (frames string) {
	first := byte(testkit.OpText)
	for p.rand.IntN(4) == 0 {
		n := p.rand.IntN(len(text))
		frames += testkit.MaskedFrame(first, text[:n]) + testkit.MaskedFrame(testkit.FinBit|testkit.OpPing, "")
		first, text = testkit.OpContinuation, text[n:]
	}
	return frames + testkit.MaskedFrame(testkit.FinBit|first, text)
}

// readLines makes each line an answer, except for the lines that match the regular expression.
func (p *pipeline) readLines(ignored string) {
	pattern, reader := regexp.MustCompile(ignored), p.conn.Reader
	p.next = func() string {
		line, err := reader.ReadString('\n')
		if err != nil {
			p.t.Fatal(err)
		}
		if pattern.MatchString(line) {
			return ""
		}
		return line
	}
}

func (p *pipeline) registerToken() (key, token string) {
	key = "token:" + p.name
	return key, p.node.WithT(p.t).RegisterToken(key, "")
}

func centrifugePipeline(p *pipeline) commandSource {
	p.upgrade("/connection/websocket")
	p.add(p.frames(`{"id":1,"connect":{"token":"`+testkit.SignCentrifuge(p.t, testkit.JWTSecret, "", time.Hour)+`"}}`), `{"id":1,"connect"`)
	key, token := p.registerToken()
	line := func(id int) (command, answer string) {
		data := `"data":"` + p.padding(200_000) + `"`
		all := [][2]string{
			{"publish", `"channel":"open:` + p.name + `",` + data},
			{"publish", `"channel":"hook:` + p.name + `",` + data},
			{"rpc", `"method":"m",` + data},
			{"history", `"channel":"open:` + p.name + `","limit":1`},
			{"subscribe", fmt.Sprintf(`"channel":"open:%d","recover":true,"offset":4,"epoch":"g"`, id)},
			{"subscribe", fmt.Sprintf(`"channel":"hook:%d",%s`, id, data)},
			{"unsubscribe", `"channel":"open:none"`},
		}
		c := all[p.rand.IntN(len(all))]
		if id == 20 {
			c = [2]string{"subscribe", fmt.Sprintf(`"channel":%q,"token":%q`, key, token)}
		}
		return fmt.Sprintf(`{"id":%d,%q:{%s}}`, id, c[0], c[1]), fmt.Sprintf(`{"id":%d,%q`, id, c[0])
	}
	return func(id int) (command, answer string) {
		command, answer = line(id)
		if p.rand.IntN(3) == 0 { // The SDKs put several commands into one message.
			second, secondAnswer := line(100 + id)
			command += "\n" + second
			p.add("", secondAnswer)
		}
		return p.frames(command), answer
	}
}

// emulationPipeline is a Centrifuge client without WebSocket. The last command of its first request
// is still waiting when the further requests arrive.
func emulationPipeline(p *pipeline) commandSource {
	first := `{"id":1,"connect":{"token":"` + testkit.SignCentrifuge(p.t, testkit.JWTSecret, "", time.Hour) + `"}}`
	for id := 100; id < 120; id++ {
		method := []string{"subscribe", "unsubscribe"}[id%2]
		first += fmt.Sprintf("\n"+`{"id":%d,%q:{"channel":"hook:1"}}`, id, method)
		p.add("", fmt.Sprintf(`{"id":%d,%q`, id, method))
	}
	p.dialPublic()
	p.conn.Send(postRequest("/connection/http_stream", first))
	if _, err := http.ReadResponse(p.conn.Reader, nil); err != nil {
		p.t.Fatal(err)
	}
	p.readLines("^$")
	session := regexp.MustCompile(`"session":"[^"]+"`).FindString(p.next())
	p.dialPublic()
	return func(id int) (command, answer string) {
		command = fmt.Sprintf(`{"id":%d,"publish":{"channel":"open:%s","data":%q}}`, id, p.name, p.padding(60_000))
		return postRequest("/emulation", fmt.Sprintf(`{%s,"data":%q}`, session, command)), fmt.Sprintf(`{"id":%d,"publish"`, id)
	}
}

func postRequest(path, body string) string {
	const head = "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n"
	return fmt.Sprintf(head, path, len(body)) + body
}

func pusherPipeline(p *pipeline) commandSource {
	p.upgrade("/app/app-key?protocol=7")
	channel := "private-" + p.name
	mac := hmac.New(sha256.New, []byte("a long secret of the app"))
	fmt.Fprint(mac, regexp.MustCompile(`\d+\.\d+`).FindString(p.next()), ":", channel)
	p.add(p.frames(fmt.Sprintf(`{"event":"pusher:subscribe","data":{"channel":%q,"auth":"app-key:%x"}}`, channel, mac.Sum(nil))), "subscription_succeeded")
	return func(id int) (command, answer string) {
		if p.rand.IntN(3) == 0 { // The node looks for the last event of a cache channel in the store.
			p.add("", "pusher:cache_miss")
			return p.frames(fmt.Sprintf(`{"event":"pusher:subscribe","data":{"channel":"cache-%d"}}`, id)), "subscription_succeeded"
		}
		event := fmt.Sprintf(`{"event":"client-typing","channel":%q,"data":%q}`, channel, p.padding(200_000))
		return p.frames(event) + p.frames(`{"event":"pusher:ping"}`), "pusher:pong"
	}
}

func webSocketPipeline(p *pipeline) commandSource {
	key, token := p.registerToken()
	p.upgrade("/sub?heartbeat=60&key=" + key + "&token=" + token)
	p.add("", "+h")
	return func(int) (command, answer string) {
		lineEnds := strings.Repeat("\n", len(p.padding(60_000)))
		if p.rand.IntN(2) == 0 {
			return p.frames("h" + lineEnds), "+h"
		}
		return p.frames("ack 0 main" + lineEnds), "+k 0"
	}
}

func tcpPipeline(p *pipeline) commandSource {
	key, token := p.registerToken()
	p.dialPublic()
	p.readLines("^$")
	p.add(testkit.EncodeCommand("sub", key, "60", token), "+h")
	return func(int) (command, answer string) {
		lineEnds := strings.Repeat("\r\n", len(p.padding(30_000)))
		if p.rand.IntN(2) == 0 {
			return "h" + lineEnds, "+h"
		}
		return "ack 0 main" + lineEnds, "+k 0"
	}
}

// respDetails matches the lines of the test's replies that do not identify them.
const respDetails = `^(\$|\*[1-9]|msg|x)`

func redisPipeline(p *pipeline) commandSource {
	p.conn, p.isOrdered = testkit.Dial(p.t, p.node.Admin[0]), true
	p.readLines(respDetails)
	key := "open:" + p.name
	p.add(testkit.EncodeCommand("XADD", key, "*", "msg", "x"), "-")
	return func(id int) (command, answer string) {
		switch data := p.padding(200_000); p.rand.IntN(4) {
		case 0:
			return testkit.EncodeCommand("XADD", key, "*", "msg", data), "-"
		case 1:
			return testkit.EncodeCommand("PUBLISH", key, data), ":0"
		case 2:
			return testkit.EncodeCommand("XREVRANGE", key, "+", "-", "COUNT", "1"), "-"
		default:
			return testkit.EncodeCommand("ECHO", fmt.Sprint(id, data)), fmt.Sprint(id, "x")
		}
	}
}

func publicRedisPipeline(p *pipeline) commandSource {
	key, token := p.registerToken()
	p.dialPublic()
	p.isOrdered = true
	p.readLines(respDetails)
	p.add(testkit.EncodeCommand("AUTH", key, token), "+OK")
	return func(id int) (command, answer string) {
		switch p.rand.IntN(4) {
		case 0:
			return testkit.EncodeCommand("XRANGE", key, "-", "+"), "*0"
		case 1:
			return testkit.EncodeCommand("XRANGE", "open:empty", "-", "+"), "*0"
		default:
			return testkit.EncodeCommand("ECHO", fmt.Sprint(id, p.padding(60_000))), fmt.Sprint(id, "x")
		}
	}
}

// httpPipeline mixes requests that an event loop serves with requests that it hands to net/http.
func httpPipeline(p *pipeline) commandSource {
	p.conn, p.isOrdered = testkit.Dial(p.t, p.node.Admin[0]), true
	p.next = func() string {
		response, err := http.ReadResponse(p.conn.Reader, nil)
		if err != nil {
			p.t.Fatal(err)
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body) // An incomplete body is no expected answer.
		return string(body)
	}
	return func(id int) (command, answer string) {
		key := fmt.Sprint("open:", p.name, "-", id)
		if p.rand.IntN(4) == 0 {
			return "GET /v1/keys/" + key + " HTTP/1.1\r\nHost: localhost\r\n\r\n", `"key":"` + key + `"`
		}
		body := fmt.Sprintf(`{"messages":[{"key":%q,"payload":%q}]}`, key, p.padding(80_000))
		return postRequest("/v1/push", body), `{"key":"` + key + `","id"`
	}
}
