package test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testenv"
)

// centrifugeSDK is a combination of a Centrifuge SDK and an encoding.
type centrifugeSDK struct {
	name    string
	command func(t *testing.T) *exec.Cmd
}

// centrifugeSDKs returns the client programs, which use unmodified SDKs. Each program executes the
// requests on its standard input and prints events.
func centrifugeSDKs() (all []centrifugeSDK) {
	for _, form := range []string{"json", "protobuf"} {
		all = append(all,
			centrifugeSDK{"js-" + form, func(t *testing.T) *exec.Cmd { return centrifugeJSCommand(t, form) }},
			centrifugeSDK{"go-" + form, func(t *testing.T) *exec.Cmd { return centrifugeCommand(t, "client", form) }})
	}
	return all
}

// centrifugeSDKNamed returns the centrifugeSDK with the given name.
func centrifugeSDKNamed(name string) centrifugeSDK {
	all := centrifugeSDKs()
	return all[slices.IndexFunc(all, func(k centrifugeSDK) bool { return k.name == name })]
}

// centrifugeJSCommand returns the command that drives centrifuge-js, which "make deps" has
// installed.
func centrifugeJSCommand(t *testing.T, form string) *exec.Cmd {
	t.Helper()
	node := testenv.Program(t, "node")
	testenv.File(t, "centrifuge-js", "clients/centrifuge/node_modules/centrifuge")
	return exec.Command(node, "clients/centrifuge/node.js", form)
}

// centrifugeRequest is an instruction from a test to a client.
type centrifugeRequest struct {
	// Do is connect, disconnect, reconnect, subscribe, unsubscribe, resubscribe, publish, rpc,
	// presence or history.
	Do string `json:"do"`

	URL string `json:"url,omitempty"` // URL is the host and port to connect to.
	// Transports lists the transports that centrifuge-js tries, in order, when it connects. The
	// default is WebSocket only.
	Transports []string `json:"transports,omitempty"`
	// Emulation is the host and port that receive the client's commands if the transport is not
	// WebSocket. The default is URL.
	Emulation string `json:"emulation,omitempty"`
	// Token is the initial token for connect or subscribe.
	Token string `json:"token,omitempty"`
	// Tokens lists what successive calls of getToken return, for connect or subscribe.
	Tokens []string `json:"tokens,omitempty"`

	Channel string              `json:"channel,omitempty"`
	Method  string              `json:"method,omitempty"`
	Data    string              `json:"data,omitempty"` // JSON
	Since   *centrifugePosition `json:"since,omitempty"`
	Limit   int                 `json:"limit,omitempty"`
	Reverse bool                `json:"reverse,omitempty"`
}

type centrifugePosition struct {
	Offset int64  `json:"offset,string"`
	Epoch  string `json:"epoch"`
}

// centrifugeEvent is an event that a client printed.
type centrifugeEvent struct {
	// Event is the SDK's name for the event, or a name of the test program: "ready" means that the
	// program has started, and "token" that the SDK asked for a token. "published", "rpc",
	// "presence" and "history" carry the result of a request.
	Event   string
	Channel string
	Code    int // from the server, or from the SDK if it is below 100
	Reason  string
	Data    string // JSON
	centrifugePosition
	Recovered     bool
	WasRecovering bool `json:"was_recovering"`
	Publications  []centrifugeEvent

	line string // the line that the client printed
}

// centrifugeClient is an SDK client that runs in a separate process.
type centrifugeClient struct {
	t     *testing.T
	name  string
	stdin io.Writer

	mu       sync.Mutex
	events   []centrifugeEvent
	consumed int // how many events next has looked at
}

// start starts a client without connecting it.
func (k centrifugeSDK) start(t *testing.T) *centrifugeClient {
	t.Helper()
	cmd := k.command(t)
	output := new(syncBuffer)
	cmd.Stderr = output
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c := &centrifugeClient{t: t, name: k.name, stdin: stdin}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.read(stdout)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s: the last events are\n%s\n%s", k.name, c.tail(20), output)
		}
	})
	c.next("ready", "")
	return c
}

// connect starts a client and tells it to connect.
func (k centrifugeSDK) connect(t *testing.T, r centrifugeRequest) *centrifugeClient {
	t.Helper()
	c := k.start(t)
	r.Do = "connect"
	c.do(r)
	return c
}

func (c *centrifugeClient) read(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e centrifugeEvent
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			e.Event = "not JSON"
		}
		e.line = lines.Text()
		c.mu.Lock()
		c.events = append(c.events, e)
		c.mu.Unlock()
	}
}

// tail returns the last count events, one per line.
func (c *centrifugeClient) tail(count int) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b strings.Builder
	for _, e := range c.events[max(0, len(c.events)-count):] {
		fmt.Fprintf(&b, "%.200s\n", e.line)
	}
	return b.String()
}

func (c *centrifugeClient) do(r centrifugeRequest) {
	c.t.Helper()
	line, err := json.Marshal(r)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.stdin.Write(append(line, '\n')); err != nil {
		c.t.Fatalf("%s: %s: %v", c.name, line, err)
	}
}

// next waits for an event with the given name and channel and returns it, skipping earlier events.
// An empty channel matches any channel.
func (c *centrifugeClient) next(event, channel string) (found centrifugeEvent) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%s: %s %s", c.name, event, channel), func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for c.consumed < len(c.events) {
			found = c.events[c.consumed]
			c.consumed++
			if found.Event == event && (channel == "" || found.Channel == channel) {
				return true
			}
		}
		return false
	})
	return found
}

// ask tells the client to send a request to the server, and returns the result.
func (c *centrifugeClient) ask(r centrifugeRequest) centrifugeEvent {
	c.t.Helper()
	answer := r.Do
	if answer == "publish" {
		answer = "published"
	}
	c.do(r)
	return c.next(answer, "")
}

// subscribe subscribes to the channels and waits until all subscriptions are confirmed.
func (c *centrifugeClient) subscribe(channels ...string) {
	c.t.Helper()
	for _, channel := range channels {
		c.do(centrifugeRequest{Do: "subscribe", Channel: channel})
	}
	for _, channel := range channels {
		c.awaitSubscribed(channel, 1)
	}
}

// awaitSubscribed waits until the client has subscribed to channel the given number of times.
func (c *centrifugeClient) awaitSubscribed(channel string, times int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("%s: subscribed to %s %d times", c.name, channel, times), func() bool {
		return len(c.eventsOf("subscribed", channel)) >= times
	})
}

// eventsOf returns all events so far that have the given name and channel.
func (c *centrifugeClient) eventsOf(event, channel string) (found []centrifugeEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		if e.Event == event && e.Channel == channel {
			found = append(found, e)
		}
	}
	return found
}

// expectMessages waits until the client has received len(want) messages on channel since it
// started. It checks that their data is exactly want, in order.
func (c *centrifugeClient) expectMessages(channel string, want ...string) (got []centrifugeEvent) {
	c.t.Helper()
	poll(func() bool { got = c.eventsOf("publication", channel); return len(got) >= len(want) })
	if i := firstDifference(got, want); i >= 0 {
		at := func(data []string) []string { return data[min(i, len(data)):min(i+3, len(data))] }
		c.t.Errorf("%s: %s has %d messages, want %d; from the %dth on they are %.200q, want %.200q", c.name, channel, len(got), len(want), i+1, at(dataOf(got)), at(want))
	}
	return got
}

// firstDifference returns the first index at which the data of got differs from want, or -1.
func firstDifference(got []centrifugeEvent, want []string) int {
	data := dataOf(got)
	if slices.Equal(data, want) {
		return -1
	}
	i := 0
	for i < len(data) && i < len(want) && data[i] == want[i] {
		i++
	}
	return i
}

func dataOf(events []centrifugeEvent) (data []string) {
	for _, e := range events {
		data = append(data, e.Data)
	}
	return data
}
