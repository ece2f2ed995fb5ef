package links

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

const (
	roomLinkSpeed = 100_000 / 8 // bytes per second
	roomDuration  = time.Minute
	roomWarmUp    = 10 * time.Second
	commentBytes  = 150 // random bytes, before Base64

	// The room's server has a network of its own, so these ports are free.
	tlsPort, nginxPort, haproxyPort, caddyPort = 6968, 443, 444, 445
)

// viewer is a phone in a live auction, and the way in which it connects.
type viewer struct {
	port      int
	transport string        // "websocket", "deflate" (WebSocket with compression), "sse" or "http2"
	maxAge    time.Duration // for bids and prices, after the warm-up
}

// Each viewer has one connection of 100 kbit/s, and is offered over four times as much.
func TestSlowPhonesStayCurrentInCrowdedRoom(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	slowRoomLink := roomLink{roomLinkSpeed, roundTrip}
	const current = 3 * time.Second
	direct := map[string]viewer{
		"websocket":     {port, "websocket", current},
		"websocket-tls": {tlsPort, "websocket", current},
		"deflate-tls":   {tlsPort, "deflate", current},
		"sse":           {port, "sse", current},
		"sse-tls":       {tlsPort, "sse", current},
		"sse-http2":     {tlsPort, "http2", current},
	}
	// An event stream cannot show what a proxy has buffered. Only the guide's lines for HAProxy
	// limit that, and only for HTTP/1.1.
	proxied := map[string]viewer{
		"nginx-websocket":   {nginxPort, "websocket", current},
		"haproxy-websocket": {haproxyPort, "websocket", current},
		"haproxy-sse":       {haproxyPort, "sse", 35 * time.Second},
		"caddy-websocket":   {caddyPort, "websocket", current},
	}
	// The node joins frames for eight subscribers or more.
	crowd := maps.Clone(direct)
	crowd["deflate"], crowd["deflate-2"] = viewer{port, "deflate", current}, viewer{port, "deflate", current}

	// The cases only wait, so they do not use t.Parallel, which would limit their number.
	var cases sync.WaitGroup
	defer cases.Wait()
	run := func(name string, test func(*testing.T)) { cases.Go(func() { t.Run(name, test) }) }
	run("unstored prices", func(t *testing.T) { startRoom(t, slowRoomLink, `"expire":"0s"`, "").hold(direct) })
	run("stored prices", func(t *testing.T) { startRoom(t, slowRoomLink, `"recovery":"cache"`, "").hold(direct) })
	run("engine net", func(t *testing.T) {
		startRoom(t, slowRoomLink, `"recovery":"cache"`, "", "--engine", "net").hold(direct)
	})
	run("send_interval", func(t *testing.T) {
		startRoom(t, slowRoomLink, `"recovery":"cache"`, `,"send_interval":"100ms"`).hold(crowd)
	})
	run("proxies", func(t *testing.T) {
		r := startRoom(t, slowRoomLink, `"recovery":"cache"`, "")
		r.startProxies()
		r.hold(proxied)
	})
}

// The burst is sixteen times as large as the window of an idle link.
func TestFastPhonesGetWholeBurst(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	r := startRoom(t, roomLink{20_000_000 / 8, 40 * time.Millisecond}, `"expire":"0s"`, "")
	r.startProxies()
	screens := r.admit(map[string]viewer{
		"websocket":       {port: port, transport: "websocket"},
		"sse-tls":         {port: tlsPort, transport: "sse"},
		"sse-http2":       {port: tlsPort, transport: "http2"},
		"nginx-websocket": {port: nginxPort, transport: "websocket"},
	})

	burst := make([]string, 1000)
	for i := range burst {
		burst[i] = roomMessage("comments", i)
	}
	r.pushAll(burst...)
	for name, s := range screens {
		if !poll(10*time.Second, func() bool { return s.count("comments") == len(burst) }) {
			t.Errorf("%s: got %d of %d comments", name, s.count("comments"), len(burst))
		}
	}
}

type roomLink struct {
	bytesPerSecond int
	roundTrip      time.Duration
}

// room is a node with the keys of an auction.
type room struct {
	*site
	dir, keyFile string
	tls          *tls.Config
}

// startRoom starts a node. Its namespace for prices gets the JSON field priceSetting, and all its
// namespaces end with the text moreSettings.
func startRoom(t *testing.T, of roomLink, priceSetting, moreSettings string, flags ...string) *room {
	starting.Lock()
	defer starting.Unlock()

	testenv.Need(t, "network namespaces", lab.CheckPrerequisites)
	link, err := lab.NewLink(of.bytesPerSecond, of.roundTrip)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	link.SeparateConnections()

	backend := &http.Client{Transport: &http.Transport{DialContext: link.Server.DialContext}}
	r := &room{site: &site{t: t, link: link, backend: backend}, dir: t.TempDir(), tls: new(tls.Config)}
	r.certFile, r.keyFile, r.tls.RootCAs = testkit.SelfSigned(t, r.dir, net.ParseIP(link.Server.IP))
	public := []string{r.addr(), "127.0.0.1:6969", testkit.TLSListener(link.Server.Addr(tlsPort), r.certFile, r.keyFile, "")}

	program := link.Server.Command(cmp.Or(*otherBinary, testkit.BinaryPath())).Args
	n := testkit.StartNodeWith(t, t.TempDir(), program, append(flags,
		"--public", strings.Join(public, ","), "--http2", "--store", "memory",
		"--auth", "token", "--jwt.hmac-secret", secret, "--trusted-proxies", "127.0.0.0/8",
		"--namespace", `[{"prefix":"comments","subscribe":"everybody","expire":"0s","slow_consumers":"drop"`+moreSettings+`},
			{"prefix":"price","subscribe":"everybody","slow_consumers":"latest",`+priceSetting+moreSettings+`},
			{"prefix":"bids","subscribe":"everybody"`+moreSettings+`}]`)...)
	r.admin = n.AdminURL("")
	return r
}

// startProxies starts the manual's samples on the room's server. HAProxy also gets the lines of the
// guide for rooms.
func (r *room) startProxies() {
	t, both := r.t, filepath.Join(r.dir, "both.pem")
	var pem []byte
	for _, file := range []string{r.certFile, r.keyFile} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		pem = append(pem, text...)
	}
	testkit.WriteFile(t, both, pem)

	changes := strings.NewReplacer(
		"/etc/nginx/push.pem", r.certFile, "/etc/nginx/push.key", r.keyFile, "/var/log/nginx", r.dir,
		"/etc/haproxy/push.pem", both, "bind :443", fmt.Sprint("bind :", haproxyPort), "log /dev/log", "log stdout",
		"global\n", "global\n"+testkit.DocsBlock(t, "docs/start/live-room.md", "haproxy buffers"),
		"push.example.com {", fmt.Sprintf(":%d {\ntls %s %s", caddyPort, r.certFile, r.keyFile))
	start := func(port int, fence, frame, program string, args ...string) {
		file := filepath.Join(r.dir, program+".conf")
		testkit.WriteFile(t, file, fmt.Appendf(nil, frame, changes.Replace(testkit.DocsBlock(t, "docs/operate/https.md", fence))))
		cmd := r.link.Server.Command(testenv.Program(t, program), append(args, file)...)
		cmd.Dir, cmd.Env = r.dir, append(os.Environ(), "HOME="+r.dir)
		server.Launch(t, cmd)
		testkit.Eventually(t, program+" listens", func() bool {
			c, err := r.link.Server.DialContext(t.Context(), "tcp", r.link.Server.Addr(port))
			return err == nil && c.Close() == nil
		})
	}
	start(nginxPort, "nginx proxy", "daemon off; master_process off; pid pid; events {}\nhttp {\n%s}", "nginx", "-p", r.dir, "-e", "stderr", "-c")
	start(haproxyPort, "haproxy proxy", "%s", "haproxy", "-db", "-f")
	start(caddyPort, "text Caddyfile", "{\nadmin off\nauto_https off\n}\n%s", "caddy", "run", "--adapter", "caddyfile", "--config")
}

// admit connects the viewers until the test ends, and returns when all have subscribed.
func (r *room) admit(viewers map[string]viewer) map[string]*screen {
	var reading sync.WaitGroup
	r.t.Cleanup(reading.Wait)

	screens := map[string]*screen{}
	for name, v := range viewers {
		s := &screen{arrivals: map[string][]arrival{}}
		screens[name] = s
		reading.Go(func() {
			if err := r.watch(r.t.Context(), v, s); r.t.Context().Err() == nil {
				r.t.Errorf("%s: the connection has ended: %v", name, err)
			}
		})
	}

	hasSubscribed := poll(time.Minute, func() bool {
		r.pushAll(roomMessage("bids", 0))
		return allHave(screens, "bids", 0)
	})
	if !hasSubscribed {
		r.t.Fatal("not all viewers have subscribed")
	}
	return screens
}

func allHave(screens map[string]*screen, key string, number int) bool {
	for _, s := range screens {
		if !s.has(key, number) {
			return false
		}
	}
	return true
}

// hold holds the auction, and checks what each viewer has seen.
func (r *room) hold(viewers map[string]viewer) {
	screens := r.admit(viewers)
	start := time.Now()
	prices, bids := r.publish()
	if !poll(roomDuration, func() bool { return allHave(screens, "bids", bids) && allHave(screens, "price", prices) }) {
		r.t.Error("not all viewers have got the last bid and the last price")
	}
	for name, s := range screens {
		s.check(r.t, name, viewers[name], start, bids)
	}
}

// publish pushes 200 comments, 20 prices and one bid per second, and returns how many prices and
// bids it has pushed.
func (r *room) publish() (prices, bids int) {
	const perSecond = 40
	ticks := time.Tick(time.Second / perSecond)
	for i := range perSecond * int(roomDuration/time.Second) {
		<-ticks
		var batch []string
		for range 200 / perSecond {
			batch = append(batch, roomMessage("comments", i))
		}
		if i%2 == 0 {
			prices++
			batch = append(batch, roomMessage("price", prices))
		}
		if i%perSecond == 0 {
			bids++
			batch = append(batch, roomMessage("bids", bids))
		}
		r.pushAll(batch...)
	}
	return prices, bids
}

func (r *room) pushAll(messages ...string) {
	r.call("POST", "/v1/push", `{"messages":[`+strings.Join(messages, ",")+`]}`)
}

// roomMessage returns a push whose payload has its key, its number and the present time.
func roomMessage(key string, number int) string {
	var text []byte
	if key == "comments" {
		text = make([]byte, commentBytes)
		rand.Read(text)
	}
	return fmt.Sprintf(`{"key":%q,"payload":"%[1]s %d %d %s"}`, key, number, time.Now().UnixMilli(), base64.StdEncoding.EncodeToString(text))
}

var roomPayload = regexp.MustCompile(`(comments|price|bids) (\d+) (\d+) `)

// watch connects a viewer, and passes its input to s until the connection or ctx ends.
func (r *room) watch(ctx context.Context, v viewer, s *screen) error {
	transport := &http.Transport{DialContext: r.link.Client.DialContext, TLSClientConfig: r.tls.Clone(), ForceAttemptHTTP2: v.transport == "http2"}
	defer transport.CloseIdleConnections()
	client, url := &http.Client{Transport: transport}, "https://"+r.link.Server.Addr(v.port)
	if v.port == port {
		url = "http://" + r.addr()
	}
	if v.transport == "sse" || v.transport == "http2" {
		return watchEvents(ctx, client, url, s)
	}

	options := &websocket.DialOptions{HTTPClient: client}
	if v.transport == "deflate" {
		options.CompressionMode = websocket.CompressionNoContextTakeover
	}
	c, _, err := websocket.Dial(ctx, url+"/connection/websocket", options) //nolint:bodyclose // Dial closes it.
	if err != nil {
		return err
	}
	defer c.CloseNow()
	c.SetReadLimit(1 << 20)

	err = c.Write(ctx, websocket.MessageText, fmt.Appendf(nil, `{"id":1,"connect":{"token":%q}}
{"id":2,"subscribe":{"channel":"comments"}}
{"id":3,"subscribe":{"channel":"price"}}
{"id":4,"subscribe":{"channel":"bids"}}`, testkit.SignCentrifuge(r.t, secret, "", time.Hour)))
	for err == nil {
		var frame []byte
		_, frame, err = c.Read(ctx)
		s.show(frame)
		if strings.TrimSpace(string(frame)) == "{}" {
			err = c.Write(ctx, websocket.MessageText, frame)
		}
	}
	return err
}

func watchEvents(ctx context.Context, client *http.Client, url string, s *screen) error {
	request, err := http.NewRequestWithContext(ctx, "GET", url+"/v1/sub?key=comments&key=price&key=bids", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", "text/event-stream")
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		s.show(lines.Bytes())
	}
	return cmp.Or(lines.Err(), errors.New("the end of a response with the status "+response.Status))
}

// screen records what a viewer has received.
type screen struct {
	mu       sync.Mutex
	arrivals map[string][]arrival // by key
}

type arrival struct {
	number     int
	pushed, at time.Time
}

func (s *screen) show(input []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, match := range roomPayload.FindAllStringSubmatch(string(input), -1) {
		number, _ := strconv.Atoi(match[2]) // The pattern allows only digits.
		pushed, _ := strconv.ParseInt(match[3], 10, 64)
		s.arrivals[match[1]] = append(s.arrivals[match[1]], arrival{number, time.UnixMilli(pushed), time.Now()})
	}
}

func (s *screen) has(key string, number int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.arrivals[key], func(a arrival) bool { return a.number == number })
}

func (s *screen) count(key string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.arrivals[key])
}

// check checks the arrivals of an auction that began at the time "start".
func (s *screen) check(t *testing.T, name string, v viewer, start time.Time, bids int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts := func(a arrival) bool { return a.at.After(start.Add(roomWarmUp)) }

	var bidAge, priceAge time.Duration
	last := 0
	for _, a := range s.arrivals["bids"] {
		if a.number != last+1 && a.number+last > 0 {
			t.Errorf("%s: bid %d has followed bid %d", name, a.number, last)
		}
		last = a.number
		if counts(a) {
			bidAge = max(bidAge, a.at.Sub(a.pushed))
		}
	}
	if last != bids {
		t.Errorf("%s: the last bid is %d, want %d", name, last, bids)
	}

	// A price is oldest just before the next one replaces it.
	shown := arrival{pushed: start}
	for _, a := range s.arrivals["price"] {
		if a.number <= shown.number {
			t.Errorf("%s: price %d has followed price %d", name, a.number, shown.number)
		}
		if counts(a) {
			priceAge = max(priceAge, a.at.Sub(shown.pushed))
		}
		shown = a
	}

	comments := 0
	for _, a := range s.arrivals["comments"] {
		if a.at.Before(start.Add(roomDuration)) {
			comments++
		}
	}
	size := base64.StdEncoding.EncodedLen(commentBytes)
	if v.transport == "deflate" {
		size = commentBytes
	}
	share := float64(comments*size) / (roomLinkSpeed * roomDuration.Seconds())

	t.Logf("%s: bids are up to %.1f s old, and prices %.1f s; the texts of comments are %.0f %% of the link", name, bidAge.Seconds(), priceAge.Seconds(), 100*share)
	if max(bidAge, priceAge) > v.maxAge || share < 1.0/3 {
		t.Errorf("%s: want at most %v, and a third of the link", name, v.maxAge)
	}
}
