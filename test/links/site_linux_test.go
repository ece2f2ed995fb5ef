package links

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

var otherBinary = flag.String("links.gopush", "", "test this binary, such as an earlier release")

const (
	bytesPerSecond = 32_000 / 8
	roundTrip      = 300 * time.Millisecond
	patience       = 6 * time.Minute // the longest wait for a client that makes progress
	port           = 6969            // is free, because each server has a network of its own
	secret         = "the secret of the tests of slow links"
)

// site is a server and a link for one client.
type site struct {
	subject
	t        *testing.T
	link     *lab.Link
	pid      int    // the server's process
	admin    string // the URL of the server's API
	pushPath string
	certFile string
	backend  *http.Client // reaches the server without the link
	pushed   int          // the number of the next message
}

func newSite(t *testing.T, of subject) *site {
	testenv.Need(t, "network namespaces", lab.CheckPrerequisites)
	link, err := lab.NewLink(bytesPerSecond, roundTrip)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	backend := &http.Client{Transport: &http.Transport{DialContext: link.Server.DialContext}}
	return &site{subject: of, t: t, link: link, backend: backend}
}

func (s *site) addr() string { return s.link.Server.Addr(port) }

// starting lets only one node start at a time. On a busy machine, the starts of dozens of cases
// would otherwise pile up, and keep the running clients from meeting their timeouts.
var starting sync.Mutex

// startNode returns a site whose server is gopush.
func startNode(t *testing.T, of subject, flags ...string) *site {
	starting.Lock()
	defer starting.Unlock()

	s := newSite(t, of)
	public := s.addr()
	if s.hasTLS {
		var keyFile string
		s.certFile, keyFile, _ = testkit.SelfSigned(t, t.TempDir(), net.ParseIP(s.link.Server.IP))
		public = testkit.TLSListener(public, s.certFile, keyFile, "")
	}
	if s.is("http2") {
		flags = append(flags, "--http2")
	}
	program := s.link.Server.Command(cmp.Or(*otherBinary, testkit.BinaryPath())).Args
	n := testkit.StartNodeWith(t, t.TempDir(), program, append(flags,
		"--public", public, "--store", "memory", "--engine", cmp.Or(s.engine, "auto"),
		"--auth", "token", "--jwt.hmac-secret", secret, "--personal-key-prefix", "inbox:#",
		"--pusher", `[{"id":"1","key":"key","secret":"the secret of the app","resume":"1h"}]`,
		"--namespace", `[{"prefix":"room:","subscribe":"everybody","history":"everybody"},
			{"prefix":"inbox:","personal":true,"inbox":true}]`)...)
	s.pid, s.admin, s.pushPath = n.Cmd.Process.Pid, n.AdminURL(""), "/v1/push/"
	return s
}

// call sends JSON to the server's API.
func (s *site) call(method, path, body string) {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.admin+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := s.backend.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode/100 != 2 {
		s.t.Fatalf("%s %s: %s %s", method, path, response.Status, text)
	}
}

// push pushes numbered messages of the given size to the client's keys in turn. They compress as
// badly as encrypted messages in Base64.
func (s *site) push(count, size int) {
	s.t.Helper()
	keys := s.keyNames()
	for range count {
		random := make([]byte, size)
		rand.Read(random)
		payload := fmt.Sprintf(`{"n":%d,"text":"%s`, s.pushed, base64.StdEncoding.EncodeToString(random))[:size-2] + `"}`
		key := url.PathEscape(keys[s.pushed%len(keys)])
		if s.is("stream") {
			s.call("PUT", "/v1/stream/"+key, "")
			s.call("POST", "/v1/stream/"+key, payload)
		} else {
			s.call("POST", s.pushPath+key+"?expire=3600", payload)
		}
		s.pushed++
	}
}

// sockets returns how many connections of clients are established on the server's side, and how
// many bytes its kernel holds for open and closed ones.
func (s *site) sockets() (established, bytes int) {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", s.pid))
	if err != nil {
		s.t.Fatal(err)
	}
	for line := range strings.Lines(string(table)) {
		var skipped int64
		var local, state, unacknowledged int
		_, err := fmt.Sscanf(line, "%d: %x:%x %x:%x %x %x", &skipped, &skipped, &local, &skipped, &skipped, &state, &unacknowledged)
		if err != nil || local != port {
			continue
		}
		bytes += unacknowledged
		if state == 1 {
			established++
		}
	}
	return established, bytes
}

// poll is like testkit.PollFor, but checks only once per second, because many cases wait at once.
func poll(timeout time.Duration, ok func() bool) bool {
	end := time.Now().Add(timeout)
	for ticks := time.Tick(time.Second); !ok(); <-ticks {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
