package width

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/python"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

const (
	jwtSecret = "the-secret-of-the-JWTs-of-this-benchmark"
	apiKey    = "the-API-key-that-only-the-row-of-AUTH-uses"
)

// A site is a node with data and clients, and the servers that are its floors.
type site struct {
	t       *testing.T
	divisor int // 1 for the large site, and 10 for the small one
	node    *testkit.Node
	env     []string // of commands

	redis, redisFloor *testkit.RawConn
	floorURL          string
	browsers          *testkit.PushService
	subscriptions     map[string]string // of browsers, by name
	publisher         *client.Publisher
	interpreters      map[string]*bufio.ReadWriter // by language

	round int    // the value of $i
	id    string // the value of $id
}

// An action makes a call, and returns the reply.
type action func() (string, error)

func newSite(t *testing.T, divisor int) *site {
	testenv.Program(t, "curl")
	phones := testkit.StartPhoneServices(t)
	s := &site{t: t, divisor: divisor, env: python.Variables(t), floorURL: startFloor(t), subscriptions: map[string]string{}}
	s.browsers = testkit.StartPushService(t, phones.CA)

	dir := t.TempDir()
	secretFile, keysFile := filepath.Join(dir, "secret"), filepath.Join(dir, "keys")
	testkit.WriteFile(t, secretFile, []byte(jwtSecret))
	testkit.WriteFile(t, keysFile, []byte("default:"+apiKey))
	flags := append(s.browsers.Flags(), "--phone-app", phones.Apps(), "--namespace", namespaces,
		"--jwt.hmac-secret-file", secretFile, "--api-keys-file", keysFile)
	s.node = testkit.StartNodeIn(t, dir, flags...)
	addresses := fmt.Appendf(nil, "public = %q\nadmin = %q\nops = %q\n", s.node.Public, s.node.Admin, s.node.Ops)
	testkit.WriteFile(t, filepath.Join(dir, "gopush.toml"), addresses)

	s.redis = testkit.Dial(t, s.node.Admin[0])
	s.redis.Send(testkit.EncodeCommand("PING")) // A node closes a connection that begins with silence.
	s.redis.Expect("+PONG\r\n")
	s.redisFloor = testkit.Dial(t, server.StartRedis(t, "--appendonly", "yes", "--appendfsync", "always").Addr)
	s.startSDKs()

	for _, script := range data() {
		if _, _, err := s.time(script, "", s.redis); err != nil {
			t.Errorf("%.100s: %.500v", script, err)
		}
		if isRedis(script) {
			if _, _, err := s.time(script, "", s.redisFloor); err != nil {
				t.Errorf("%.100s: redis-server: %.500v", script, err)
			}
		}
	}
	return s
}

// startFloor starts a server that answers /N with N bytes, and returns its URL. With the query
// "sync", the server first writes the request to the disk.
func startFloor(t *testing.T) string {
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	floor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil && r.URL.RawQuery == "sync" {
			_, err = file.Write(append(body, '\n'))
			err = cmp.Or(err, file.Sync())
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		size, _ := strconv.Atoi(r.URL.Path[1:])
		w.Write(make([]byte, size))
	}))
	t.Cleanup(floor.Close)
	return floor.URL
}

// timeRow times the call of r once, and then its floor.
func (s *site) timeRow(r row) (call, floor time.Duration, err error) {
	s.round++
	reply, call, err := s.timeAfter(r, s.redis)
	if err != nil {
		return 0, 0, err
	}

	url := fmt.Sprintf("%s/%d", s.floorURL, len(reply))
	method, _, body := splitRequest(r.call)
	switch {
	case r.floor != "":
		_, floor, err = s.time(r.floor, "", s.redisFloor)
	case isRedis(r.call):
		_, floor, err = s.timeAfter(r, s.redisFloor)
	case !isHTTP(r.call):
		_, floor, err = s.time("curl -fsS --noproxy '*' "+url, "", nil)
	case method == "GET" || method == "HEAD" || r.onlyReads:
		_, floor, err = s.time("POST "+url+" "+body, "", nil)
	default:
		_, floor, err = s.time("POST "+url+"?sync "+body, "", nil)
	}
	if err != nil {
		return 0, 0, fmt.Errorf("the floor: %w", err)
	}
	return call, floor, nil
}

// timeAfter runs the scripts that come before the call of r, and then times the call.
func (s *site) timeAfter(r row, redis *testkit.RawConn) (reply string, elapsed time.Duration, err error) {
	for script := range strings.SplitSeq(r.before, "; ") {
		if _, _, err := s.time(script, "", redis); err != nil {
			return "", 0, fmt.Errorf("before the call: %w", err)
		}
	}
	return s.time(r.call, r.want, redis)
}

var replyID = regexp.MustCompile(`(?m)(?:"id":"|^)(\d{13}-\d+)|"id":"([^"]+)"`)

// time runs a script, and returns its last reply, which must contain the text want.
func (s *site) time(script, want string, redis *testkit.RawConn) (reply string, elapsed time.Duration, err error) {
	script, want = s.expand(script), s.expand(want)
	lines := strings.Split(script, "\n")
	if isRedis(script) {
		lines = []string{script}
	}
	for _, line := range lines {
		if line == "" {
			continue
		}
		run := s.prepare(line, want, redis)
		start := time.Now()
		reply, err = run()
		elapsed += time.Since(start)
		if err == nil && (!strings.Contains(reply, want) || strings.Contains(reply, `"error":{`)) {
			err = fmt.Errorf("want %q and no error", want)
		}
		if err != nil {
			return "", 0, fmt.Errorf("%w: %s", err, reply)
		}
		if m := replyID.FindStringSubmatch(reply[:min(len(reply), 200)]); m != nil {
			s.id = m[1] + m[2]
		}
	}
	return reply, elapsed, nil
}

var (
	repetition = regexp.MustCompile(`(?s)<<(\d+)(.)(.*?)>>`)
	function   = regexp.MustCompile(`\$(token|phone|browser|scaled)\((.*?)\)`)
)

// expand replaces the placeholders that the comment of the type row lists.
func (s *site) expand(text string) string {
	text = repetition.ReplaceAllStringFunc(text, func(match string) string {
		m := repetition.FindStringSubmatch(match)
		count, _ := strconv.Atoi(m[1])
		copies := make([]string, count/s.divisor)
		for j := range copies {
			copies[j] = strings.ReplaceAll(m[3], "$j", strconv.Itoa(j))
		}
		return strings.Join(copies, m[2])
	})
	text = strings.NewReplacer("$id", s.id, "$i", strconv.Itoa(s.round), "$text", strings.Repeat("x", 100),
		"$admin", s.node.AdminURL(""), "$public", s.node.PublicURL(""), "$pid", strconv.Itoa(s.node.Process.PID())).Replace(text)
	return function.ReplaceAllStringFunc(text, func(match string) string {
		switch m := function.FindStringSubmatch(match); m[1] {
		case "token":
			token, err := s.publisher.SignToken(m[2])
			if err != nil {
				s.t.Fatal(err)
			}
			return token
		case "phone":
			return testkit.PhoneToken("ios", m[2])
		case "browser":
			if s.subscriptions[m[2]] == "" {
				s.subscriptions[m[2]] = s.browsers.NewBrowser().JSON()
			}
			return s.subscriptions[m[2]]
		default:
			count, _ := strconv.Atoi(m[2])
			return strconv.Itoa(count / s.divisor)
		}
	})
}

var (
	httpLine  = regexp.MustCompile(`^(<<\d+\n)?(GET|HEAD|PUT|POST|DELETE|OPEN) `)
	upperLine = regexp.MustCompile(`^(<<\d+\n)?[A-Z]+\b`)
)

func isHTTP(script string) bool  { return httpLine.MatchString(script) }
func isRedis(script string) bool { return upperLine.MatchString(script) && !isHTTP(script) }

func splitRequest(line string) (method, url, body string) {
	method, rest, _ := strings.Cut(line, " ")
	url, body, _ = strings.Cut(rest, " ")
	return method, url, body
}

// prepare does the part of a call that is not timed.
func (s *site) prepare(line, want string, redis *testkit.RawConn) action {
	language, code, _ := strings.Cut(line, ": ")
	switch {
	case isRedis(line):
		return pipeline(redis, line)
	case isHTTP(line):
		return s.request(line, want)
	case language == "go":
		return s.callGo(code)
	case s.interpreters[language] != nil:
		return evaluate(s.interpreters[language], code)
	}
	cmd := exec.CommandContext(testkit.TimeoutContext(s.t), "sh", "-ec", line)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.node.Dir, append(os.Environ(), s.env...), time.Second
	return func() (string, error) {
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
}

// pipeline sends each line as a Redis command. A last PING marks the end of the replies.
func pipeline(c *testkit.RawConn, lines string) action {
	var commands strings.Builder
	for line := range strings.Lines(lines + "\nPING end-of-replies") {
		commands.WriteString(testkit.EncodeCommand(strings.Fields(line)...))
	}
	return func() (string, error) {
		go c.TrySend(commands.String())
		var replies strings.Builder
		var refusal error
		for {
			line, err := c.Reader.ReadSlice('\n')
			if err != nil || string(line) == "end-of-replies\r\n" {
				return replies.String(), cmp.Or(err, refusal)
			}
			if line[0] == '-' {
				refusal = fmt.Errorf("got %q", line)
			}
			replies.Write(line)
		}
	}
}

// request sends an HTTP request. It reads a stream of events until the text want has come.
func (s *site) request(line, want string) action {
	method, url, body := splitRequest(line)
	if method == "OPEN" {
		return func() (string, error) { return "", checkStatus(s.node.RequestHeaders("GET", url)) }
	}
	if url[0] == '/' {
		url = s.node.AdminURL(url)
	}
	ctx := testkit.TimeoutContext(s.t)
	return func() (string, error) {
		req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			return "", err
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Accept", "text/event-stream, */*")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return "", err
		}
		defer resp.Body.Close()

		var reply []byte
		if resp.Header.Get("Content-Type") != "text/event-stream" {
			reply, err = io.ReadAll(resp.Body)
			return string(reply), cmp.Or(err, checkStatus(resp))
		}
		for lines := bufio.NewReader(resp.Body); ; {
			event, err := lines.ReadBytes('\n')
			reply = append(reply, event...)
			if err != nil || bytes.Contains(event, []byte(want)) {
				return string(reply), err
			}
		}
	}
}

func checkStatus(resp *http.Response) error {
	if resp.StatusCode >= 300 {
		return fmt.Errorf("got %s", resp.Status)
	}
	return nil
}
