package test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"gopush/internal/testkit/server"

	"github.com/redis/go-redis/v9"
)

// waitTimeout is the timeout for waits in these tests. It is long enough for a busy machine. The
// tests do not use it to judge speed.
const waitTimeout = 20 * time.Second

func TestMain(m *testing.M) {
	if addr := os.Getenv(reconnectVariable); addr != "" {
		os.Exit(reconnectMain(addr))
	}
	runMain(m)
}

// runMain builds gopush, runs the tests and exits. The TestMain of every package must call it.
func runMain(m *testing.M) {
	if _, err := server.Build(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	// Without this, parallel tests would evict each other's idle connections.
	http.DefaultTransport.(*http.Transport).MaxIdleConns = 0
	// Without this, a process with the race detector waits for a second when it exits.
	os.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	// With cgo, the store allocates its caches with malloc, and many arenas would retain nearly
	// three times as much memory.
	os.Setenv("MALLOC_ARENA_MAX", "1")
	redis.SetLogger(discardLogger{}) // Some tests stop nodes on purpose, and go-redis would log that.
	os.Exit(m.Run())
}

// binaryPath returns the path of the gopush binary under test.
func binaryPath() string {
	path, _ := server.Build() // runMain has checked the error.
	return path
}

// discardLogger is a logger for go-redis that discards everything.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}

// node is a running gopush process.
type node struct {
	t       *testing.T
	cmd     *exec.Cmd
	dir     string
	stderr  *syncBuffer
	process *server.Process

	public, admin, ops []string // addresses it listens on
}

// syncBuffer collects the output of a process. It is safe for concurrent use.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *syncBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *syncBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// startNode starts a node on free ports with a store in a new directory, and waits until it is
// ready. The node is killed when the test ends. The flags override the defaults of the harness.
func startNode(t *testing.T, flags ...string) *node {
	t.Helper()
	return startNodeIn(t, t.TempDir(), flags...)
}

// startNodeIn is serve with the store in dir.
func startNodeIn(t *testing.T, dir string, flags ...string) *node {
	t.Helper()
	return startProgram(t, dir, []string{binaryPath()}, flags...)
}

// startNodeWithFileLimit is like serve, but limits the number of file descriptors of the process.
func startNodeWithFileLimit(t *testing.T, descriptors int, flags ...string) *node {
	t.Helper()
	limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, descriptors)
	return startProgram(t, t.TempDir(), []string{"sh", "-c", limited, binaryPath()}, flags...)
}

// startProgram runs program with a store in dir and waits until the node is ready. program is
// gopush or a wrapper that executes gopush.
func startProgram(t *testing.T, dir string, program []string, flags ...string) *node {
	t.Helper()
	args := []string{
		"--data", filepath.Join(dir, "data"), "--min-free-bytes", "0",
		"--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
	}
	// A busy machine or disk can exceed the default timeouts, so the harness raises them. A test of
	// one of these timeouts sets that timeout itself. A node with a configuration file does not get
	// these flags, because they would override the file.
	if !slices.Contains(flags, "--config") {
		args = append(args, "--store-timeout", waitTimeout.String(), "--first-packet-timeout", (2 * waitTimeout).String())
	}
	n, ready := launchProgram(t, dir, program, append(args, flags...)...)
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	return n
}

// launchProgram is like start, but adds no default flags and does not wait. The returned function
// waits until the node is ready, or returns an error that says why it is not.
func launchProgram(t *testing.T, dir string, program []string, flags ...string) (n *node, ready func() error) {
	t.Helper()
	n = &node{t: t, dir: dir, stderr: new(syncBuffer)}
	args := append([]string{"serve"}, flags...)
	n.cmd = exec.Command(program[0], append(program[1:], args...)...)
	n.cmd.Stderr = n.stderr
	stdout, w := io.Pipe()
	n.cmd.Stdout = w
	n.process = server.Launch(t, n.cmd)
	go func() {
		<-n.process.Exited()
		w.Close()
	}()
	notified := make(chan error, 1)
	go n.readOutput(stdout, notified)
	t.Cleanup(n.cleanUp)
	return n, func() error {
		select {
		case err := <-notified:
			if err != nil {
				err = fmt.Errorf("gopush %s: %w\n%s", strings.Join(args, " "), err, n.stderr)
			}
			return err
		case <-time.After(waitTimeout):
			return fmt.Errorf("gopush %s: not ready after %v\n%s", strings.Join(args, " "), waitTimeout, n.stderr)
		}
	}
}

// readOutput parses the listener addresses from the node's output, and sends nil on ready when the
// node has started. If the process exits before that, it sends an error.
func (n *node) readOutput(stdout io.Reader, ready chan<- error) {
	lines := bufio.NewScanner(stdout)
	notified := false
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) > 1 && fields[0] == "public":
			n.public = append(n.public, fields[1])
		case len(fields) > 1 && fields[0] == "admin":
			n.admin = append(n.admin, fields[1])
		case len(fields) > 1 && fields[0] == "ops":
			n.ops = append(n.ops, fields[1])
		case !notified && strings.HasPrefix(lines.Text(), "Try in another terminal"):
			notified = true
			ready <- nil
		}
	}
	// The scanner stops at an overlong line, and the process must not block on its output then.
	_, _ = io.Copy(io.Discard, stdout)
	if !notified {
		ready <- fmt.Errorf("exited: %v", n.process.Wait())
	}
}

// kill ends the node at once, as kill -9 does.
func (n *node) kill() { n.process.Kill() }

// cleanUp kills the node at the end of its test. It fails the test if the node reported a data
// race, a panic or a fatal error.
func (n *node) cleanUp() {
	n.kill()
	for _, bug := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: "} {
		if strings.Contains(n.stderr.String(), bug) {
			n.t.Errorf("the node said:\n%s", n.stderr)
			return
		}
	}
}

// stop ends the node with SIGTERM and returns how it ended.
func (n *node) stop() error {
	n.t.Helper()
	err := n.terminate()
	if errors.Is(err, errStillRunning) {
		n.t.Fatalf("%v\n%s", err, n.stderr)
	}
	return err
}

var errStillRunning = fmt.Errorf("still there %v after SIGTERM", waitTimeout)

// terminate is like stop, but returns a timeout as an error, so any goroutine may call it.
func (n *node) terminate() error {
	if err := n.process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.process.Exited():
		return n.process.Wait()
	case <-time.After(waitTimeout):
		return errStillRunning
	}
}

// restart kills the node and starts a new one on the same store. The new node has new addresses.
func (n *node) restart(flags ...string) *node {
	n.t.Helper()
	n.kill()
	return startNodeIn(n.t, n.dir, flags...)
}

// response is an HTTP response.
type response struct {
	status int
	header http.Header
	body   string
}

// doHTTP sends an HTTP request to url with body and alternating names and values of headers.
func doHTTP(t *testing.T, method, url, body string, header ...string) response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	defer resp.Body.Close()
	got, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return response{resp.StatusCode, resp.Header, string(got)}
}

func (n *node) publicURL(path string) string { return "http://" + n.public[0] + path }
func (n *node) adminURL(path string) string  { return "http://" + n.admin[0] + path }
func (n *node) opsURL(path string) string    { return "http://" + n.ops[0] + path }

// push pushes payload to key and fails the test unless it is accepted.
func (n *node) push(key, payload, query string) {
	n.t.Helper()
	if a := doHTTP(n.t, "POST", n.adminURL("/v1/push/"+key+query), payload); a.status != 200 {
		n.t.Fatalf("push %q to %q: %d %s", payload, key, a.status, a.body)
	}
}

// tryPush is like push, but returns an error, so any goroutine may call it.
func (n *node) tryPush(key, payload, query string) error {
	resp, err := http.Post(n.adminURL("/v1/push/"+key+query), "", strings.NewReader(payload))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("push %.60q to %q: %s", payload, key, resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// metricText returns the value of a line of /metrics, as text; "" if there is none.
func (n *node) metricText(name string) string {
	n.t.Helper()
	return seriesText(name, doHTTP(n.t, "GET", n.opsURL("/metrics"), "").body)
}

// seriesText returns the value of the series name in the output of /metrics, or "" if it is absent.
func seriesText(name, metrics string) string {
	for line := range strings.Lines(metrics) {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			return strings.TrimSpace(rest)
		}
	}
	return ""
}

// metricValue returns the value of a counter or gauge of /metrics; 0 if there is none.
func (n *node) metricValue(name string) float64 {
	n.t.Helper()
	return seriesValue(n.t, name, doHTTP(n.t, "GET", n.opsURL("/metrics"), "").body)
}

// seriesValue is like count, but reads the given output of /metrics.
func seriesValue(t *testing.T, name, metrics string) float64 {
	t.Helper()
	text := seriesText(name, metrics)
	if text == "" {
		return 0
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil {
		t.Fatalf("metric %s is %q, want a number", name, text)
	}
	return v
}

// closedCount returns how many connections were closed for a reason.
func (n *node) closedCount(reason string) float64 {
	n.t.Helper()
	return n.metricValue(`gopush_connections_closed_total{reason="` + reason + `"}`)
}

// expectClosed waits until at least want connections have been closed for the given reason.
func (n *node) expectClosed(reason string, want float64) {
	n.t.Helper()
	eventually(n.t, fmt.Sprintf("%v connections closed with reason %q", want, reason), func() bool {
		return n.closedCount(reason) >= want
	})
}

// withT returns a copy of n that reports failures to the subtest t.
func (n *node) withT(t *testing.T) *node {
	m := *n
	m.t = t
	return &m
}

// forEachEngine runs test on a node of each connection engine, because all engines must behave
// alike.
func forEachEngine(t *testing.T, flags []string, test func(t *testing.T, n *node)) {
	t.Parallel()
	for _, engine := range engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			test(t, startNode(t, append([]string{"--engine", engine}, flags...)...))
		})
	}
}

// eventually waits until ok returns true, and fails the test if that takes longer than patience.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !poll(ok) {
		t.Fatalf("not within %v: %s", waitTimeout, what)
	}
}

// poll calls ok until it returns true or patience has passed, and reports whether it returned true.
// The pause between calls grows, because most calls make HTTP requests and would take processor
// time from the operation that the test is waiting for.
func poll(ok func() bool) bool {
	pause := 4 * time.Millisecond
	for deadline := time.Now().Add(waitTimeout); !ok(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			return false
		}
		pause = min(pause*5/4, 50*time.Millisecond)
	}
	return true
}

// rawConn is a raw connection.
type rawConn struct {
	t *testing.T
	net.Conn
	reader *bufio.Reader
}

func dial(t *testing.T, addr string) *rawConn {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, waitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	return newConn(t, c)
}

// newConn returns a peer that uses c, and closes c when the test ends.
func newConn(t *testing.T, c net.Conn) *rawConn {
	t.Cleanup(func() { c.Close() })
	timed := &deadlineConn{Conn: c}
	return &rawConn{t, timed, bufio.NewReader(timed)}
}

func (p *rawConn) send(s string) {
	p.t.Helper()
	if _, err := io.WriteString(p, s); err != nil {
		p.t.Fatalf("send %.60q: %v", s, err)
	}
}

// expect reads exactly want.
func (p *rawConn) expect(want string) {
	p.t.Helper()
	got := make([]byte, len(want))
	n, err := io.ReadFull(p.reader, got)
	if string(got) != want {
		p.t.Fatalf("got %.200q (%v), want %.200q", got[:n], err, want)
	}
}

// expectEnd reads until the node closes the connection, and checks that it read exactly want.
func (p *rawConn) expectEnd(want string) {
	p.t.Helper()
	got, err := io.ReadAll(p.reader)
	if string(got) != want || errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("got %.200q and then %v, want %.200q and the end", got, err, want)
	}
}

// readMessage reads one RESP message of the subscriber protocol and returns its JSON.
func (p *rawConn) readMessage() string {
	p.t.Helper()
	head, err := p.reader.ReadString('\n')
	var size int
	if _, scanErr := fmt.Sscanf(head, "$%d\r\n", &size); scanErr != nil {
		p.t.Fatalf("got %q (%v), want a message", head, err)
	}
	body := make([]byte, size+2)
	if _, err := io.ReadFull(p.reader, body); err != nil {
		p.t.Fatal(err)
	}
	return string(body[:size])
}

// encodeCommand encodes args as a RESP array of bulk strings.
func encodeCommand(args ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b.String()
}

// subscribe subscribes to key with the subscriber protocol over RESP. more holds the optional
// arguments TOKEN, VERSION and MID.
func (n *node) subscribe(key string, more ...string) *rawConn {
	n.t.Helper()
	p := dial(n.t, n.public[0])
	p.send(encodeCommand(append([]string{"sub", key, "60"}, more...)...))
	p.expect("+h\r\n")
	return p
}

// trySend sends s and ignores errors, because the node may close the connection meanwhile.
func (p *rawConn) trySend(s string) { _, _ = io.WriteString(p, s) }

// sendBytewise sends s byte by byte.
func (p *rawConn) sendBytewise(s string) {
	p.t.Helper()
	for i := range len(s) {
		p.send(s[i : i+1])
	}
}

// closeWrite half-closes the connection.
func (p *rawConn) closeWrite() {
	p.t.Helper()
	if err := p.Conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		p.t.Fatal(err)
	}
}
