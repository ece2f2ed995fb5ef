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

// WaitTimeout is the timeout for waits in these tests. It is long enough for a busy machine. The
// tests do not use it to judge speed.
const WaitTimeout = 20 * time.Second

func TestMain(m *testing.M) {
	if addr := os.Getenv(reconnectVariable); addr != "" {
		os.Exit(reconnectMain(addr))
	}
	Main(m)
}

// Main builds gopush, runs the tests and exits. The TestMain of every package must call it.
func Main(m *testing.M) {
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

// BinaryPath returns the path of the gopush binary under test.
func BinaryPath() string {
	path, _ := server.Build() // Main has checked the error.
	return path
}

// discardLogger is a logger for go-redis that discards everything.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}

// Node is a running gopush process.
type Node struct {
	T       *testing.T
	Cmd     *exec.Cmd
	Dir     string
	Stderr  *SyncBuffer
	Process *server.Process

	Public, Admin, Ops []string // addresses it listens on
}

// SyncBuffer collects the output of a process. It is safe for concurrent use.
type SyncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *SyncBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *SyncBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// StartNode starts a node on free ports with a store in a new directory, and waits until it is
// ready. The node is killed when the test ends. The flags override the defaults of the harness.
func StartNode(t *testing.T, flags ...string) *Node {
	t.Helper()
	return StartNodeIn(t, t.TempDir(), flags...)
}

// StartNodeIn is serve with the store in dir.
func StartNodeIn(t *testing.T, dir string, flags ...string) *Node {
	t.Helper()
	return StartProgram(t, dir, []string{BinaryPath()}, flags...)
}

// StartNodeWithFileLimit is like serve, but limits the number of file descriptors of the process.
func StartNodeWithFileLimit(t *testing.T, descriptors int, flags ...string) *Node {
	t.Helper()
	limited := fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, descriptors)
	return StartProgram(t, t.TempDir(), []string{"sh", "-c", limited, BinaryPath()}, flags...)
}

// StartProgram runs program with a store in dir and waits until the node is ready. program is
// gopush or a wrapper that executes gopush.
func StartProgram(t *testing.T, dir string, program []string, flags ...string) *Node {
	t.Helper()
	args := []string{
		"--data", filepath.Join(dir, "data"), "--min-free-bytes", "0",
		"--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
	}
	// A busy machine or disk can exceed the default timeouts, so the harness raises them. A test of
	// one of these timeouts sets that timeout itself. A node with a configuration file does not get
	// these flags, because they would override the file.
	if !slices.Contains(flags, "--config") {
		args = append(args, "--store-timeout", WaitTimeout.String(), "--first-packet-timeout", (2 * WaitTimeout).String())
	}
	n, ready := LaunchProgram(t, dir, program, append(args, flags...)...)
	if err := ready(); err != nil {
		t.Fatal(err)
	}
	return n
}

// LaunchProgram is like start, but adds no default flags and does not wait. The returned function
// waits until the node is ready, or returns an error that says why it is not.
func LaunchProgram(t *testing.T, dir string, program []string, flags ...string) (n *Node, ready func() error) {
	t.Helper()
	n = &Node{T: t, Dir: dir, Stderr: new(SyncBuffer)}
	args := append([]string{"serve"}, flags...)
	n.Cmd = exec.Command(program[0], append(program[1:], args...)...)
	n.Cmd.Stderr = n.Stderr
	stdout, w := io.Pipe()
	n.Cmd.Stdout = w
	n.Process = server.Launch(t, n.Cmd)
	go func() {
		<-n.Process.Exited()
		w.Close()
	}()
	notified := make(chan error, 1)
	go n.readOutput(stdout, notified)
	t.Cleanup(n.cleanUp)
	return n, func() error {
		select {
		case err := <-notified:
			if err != nil {
				err = fmt.Errorf("gopush %s: %w\n%s", strings.Join(args, " "), err, n.Stderr)
			}
			return err
		case <-time.After(WaitTimeout):
			return fmt.Errorf("gopush %s: not ready after %v\n%s", strings.Join(args, " "), WaitTimeout, n.Stderr)
		}
	}
}

// readOutput parses the listener addresses from the node's output, and sends nil on ready when the
// node has started. If the process exits before that, it sends an error.
func (n *Node) readOutput(stdout io.Reader, ready chan<- error) {
	lines := bufio.NewScanner(stdout)
	notified := false
	for lines.Scan() {
		fields := strings.Fields(lines.Text())
		switch {
		case len(fields) > 1 && fields[0] == "public":
			n.Public = append(n.Public, fields[1])
		case len(fields) > 1 && fields[0] == "admin":
			n.Admin = append(n.Admin, fields[1])
		case len(fields) > 1 && fields[0] == "ops":
			n.Ops = append(n.Ops, fields[1])
		case !notified && strings.HasPrefix(lines.Text(), "Try in another terminal"):
			notified = true
			ready <- nil
		}
	}
	// The scanner stops at an overlong line, and the process must not block on its output then.
	_, _ = io.Copy(io.Discard, stdout)
	if !notified {
		ready <- fmt.Errorf("exited: %v", n.Process.Wait())
	}
}

// Kill ends the node at once, as kill -9 does.
func (n *Node) Kill() { n.Process.Kill() }

// cleanUp kills the node at the end of its test. It fails the test if the node reported a data
// race, a panic or a fatal error.
func (n *Node) cleanUp() {
	n.Kill()
	for _, bug := range []string{"WARNING: DATA RACE", "panic: ", "fatal error: "} {
		if strings.Contains(n.Stderr.String(), bug) {
			n.T.Errorf("the node said:\n%s", n.Stderr)
			return
		}
	}
}

// Stop ends the node with SIGTERM and returns how it ended.
func (n *Node) Stop() error {
	n.T.Helper()
	err := n.Terminate()
	if errors.Is(err, errStillRunning) {
		n.T.Fatalf("%v\n%s", err, n.Stderr)
	}
	return err
}

var errStillRunning = fmt.Errorf("still there %v after SIGTERM", WaitTimeout)

// Terminate is like stop, but returns a timeout as an error, so any goroutine may call it.
func (n *Node) Terminate() error {
	if err := n.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.Process.Exited():
		return n.Process.Wait()
	case <-time.After(WaitTimeout):
		return errStillRunning
	}
}

// Restart kills the node and starts a new one on the same store. The new node has new addresses.
func (n *Node) Restart(flags ...string) *Node {
	n.T.Helper()
	n.Kill()
	return StartNodeIn(n.T, n.Dir, flags...)
}

// Response is an HTTP response.
type Response struct {
	Status int
	Header http.Header
	Body   string
}

// DoHTTP sends an HTTP request to url with body and alternating names and values of headers.
func DoHTTP(t *testing.T, method, url, body string, header ...string) Response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), WaitTimeout)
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
	return Response{resp.StatusCode, resp.Header, string(got)}
}

func (n *Node) PublicURL(path string) string { return "http://" + n.Public[0] + path }
func (n *Node) AdminURL(path string) string  { return "http://" + n.Admin[0] + path }
func (n *Node) OpsURL(path string) string    { return "http://" + n.Ops[0] + path }

// Push pushes payload to key and fails the test unless it is accepted.
func (n *Node) Push(key, payload, query string) {
	n.T.Helper()
	if a := DoHTTP(n.T, "POST", n.AdminURL("/v1/push/"+key+query), payload); a.Status != 200 {
		n.T.Fatalf("push %q to %q: %d %s", payload, key, a.Status, a.Body)
	}
}

// TryPush is like push, but returns an error, so any goroutine may call it.
func (n *Node) TryPush(key, payload, query string) error {
	resp, err := http.Post(n.AdminURL("/v1/push/"+key+query), "", strings.NewReader(payload))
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

// MetricText returns the value of a line of /metrics, as text; "" if there is none.
func (n *Node) MetricText(name string) string {
	n.T.Helper()
	return seriesText(name, DoHTTP(n.T, "GET", n.OpsURL("/metrics"), "").Body)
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

// MetricValue returns the value of a counter or gauge of /metrics; 0 if there is none.
func (n *Node) MetricValue(name string) float64 {
	n.T.Helper()
	return SeriesValue(n.T, name, DoHTTP(n.T, "GET", n.OpsURL("/metrics"), "").Body)
}

// SeriesValue is like count, but reads the given output of /metrics.
func SeriesValue(t *testing.T, name, metrics string) float64 {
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

// ClosedCount returns how many connections were closed for a reason.
func (n *Node) ClosedCount(reason string) float64 {
	n.T.Helper()
	return n.MetricValue(`gopush_connections_closed_total{reason="` + reason + `"}`)
}

// ExpectClosed waits until at least want connections have been closed for the given reason.
func (n *Node) ExpectClosed(reason string, want float64) {
	n.T.Helper()
	Eventually(n.T, fmt.Sprintf("%v connections closed with reason %q", want, reason), func() bool {
		return n.ClosedCount(reason) >= want
	})
}

// WithT returns a copy of n that reports failures to the subtest t.
func (n *Node) WithT(t *testing.T) *Node {
	m := *n
	m.T = t
	return &m
}

// ForEachEngine runs test on a node of each connection engine, because all engines must behave
// alike.
func ForEachEngine(t *testing.T, flags []string, test func(t *testing.T, n *Node)) {
	t.Parallel()
	for _, engine := range Engines {
		t.Run(engine, func(t *testing.T) {
			t.Parallel()
			test(t, StartNode(t, append([]string{"--engine", engine}, flags...)...))
		})
	}
}

// Eventually waits until ok returns true, and fails the test if that takes longer than patience.
func Eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	if !Poll(ok) {
		t.Fatalf("not within %v: %s", WaitTimeout, what)
	}
}

// Poll calls ok until it returns true or patience has passed, and reports whether it returned true.
// The pause between calls grows, because most calls make HTTP requests and would take processor
// time from the operation that the test is waiting for.
func Poll(ok func() bool) bool {
	pause := 4 * time.Millisecond
	for deadline := time.Now().Add(WaitTimeout); !ok(); time.Sleep(pause) {
		if time.Now().After(deadline) {
			return false
		}
		pause = min(pause*5/4, 50*time.Millisecond)
	}
	return true
}

// RawConn is a raw connection.
type RawConn struct {
	T *testing.T
	net.Conn
	Reader *bufio.Reader
}

func Dial(t *testing.T, addr string) *RawConn {
	t.Helper()
	c, err := net.DialTimeout("tcp", addr, WaitTimeout)
	if err != nil {
		t.Fatal(err)
	}
	return NewConn(t, c)
}

// NewConn returns a peer that uses c, and closes c when the test ends.
func NewConn(t *testing.T, c net.Conn) *RawConn {
	t.Cleanup(func() { c.Close() })
	timed := &deadlineConn{Conn: c}
	return &RawConn{t, timed, bufio.NewReader(timed)}
}

func (p *RawConn) Send(s string) {
	p.T.Helper()
	if _, err := io.WriteString(p, s); err != nil {
		p.T.Fatalf("send %.60q: %v", s, err)
	}
}

// Expect reads exactly want.
func (p *RawConn) Expect(want string) {
	p.T.Helper()
	got := make([]byte, len(want))
	n, err := io.ReadFull(p.Reader, got)
	if string(got) != want {
		p.T.Fatalf("got %.200q (%v), want %.200q", got[:n], err, want)
	}
}

// ExpectEnd reads until the node closes the connection, and checks that it read exactly want.
func (p *RawConn) ExpectEnd(want string) {
	p.T.Helper()
	got, err := io.ReadAll(p.Reader)
	if string(got) != want || errors.Is(err, os.ErrDeadlineExceeded) {
		p.T.Fatalf("got %.200q and then %v, want %.200q and the end", got, err, want)
	}
}

// ReadMessage reads one RESP message of the subscriber protocol and returns its JSON.
func (p *RawConn) ReadMessage() string {
	p.T.Helper()
	head, err := p.Reader.ReadString('\n')
	var size int
	if _, scanErr := fmt.Sscanf(head, "$%d\r\n", &size); scanErr != nil {
		p.T.Fatalf("got %q (%v), want a message", head, err)
	}
	body := make([]byte, size+2)
	if _, err := io.ReadFull(p.Reader, body); err != nil {
		p.T.Fatal(err)
	}
	return string(body[:size])
}

// EncodeCommand encodes args as a RESP array of bulk strings.
func EncodeCommand(args ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b.String()
}

// Subscribe subscribes to key with the subscriber protocol over RESP. more holds the optional
// arguments TOKEN, VERSION and MID.
func (n *Node) Subscribe(key string, more ...string) *RawConn {
	n.T.Helper()
	p := Dial(n.T, n.Public[0])
	p.Send(EncodeCommand(append([]string{"sub", key, "60"}, more...)...))
	p.Expect("+h\r\n")
	return p
}

// TrySend sends s and ignores errors, because the node may close the connection meanwhile.
func (p *RawConn) TrySend(s string) { _, _ = io.WriteString(p, s) }

// SendBytewise sends s byte by byte.
func (p *RawConn) SendBytewise(s string) {
	p.T.Helper()
	for i := range len(s) {
		p.Send(s[i : i+1])
	}
}

// CloseWrite half-closes the connection.
func (p *RawConn) CloseWrite() {
	p.T.Helper()
	if err := p.Conn.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		p.T.Fatal(err)
	}
}
