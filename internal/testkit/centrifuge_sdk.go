package testkit

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"gopush/internal/testkit/testenv"
)

// These are error codes of the Centrifuge protocol.
const (
	CentrifugeNotPermitted = 103
	CentrifugeNotAvailable = 108
)

// CentrifugeSDK is a combination of a Centrifuge SDK and an encoding.
type CentrifugeSDK struct {
	Name    string
	command func(t *testing.T) *exec.Cmd
}

// CentrifugeSDKs returns the client programs, which use unmodified SDKs. Each program executes the
// requests on its standard input and prints events.
func CentrifugeSDKs() (all []CentrifugeSDK) {
	for _, encoding := range []string{"json", "protobuf"} {
		all = append(all,
			CentrifugeSDK{"js-" + encoding, func(t *testing.T) *exec.Cmd { return centrifugeJSCommand(t, encoding) }},
			CentrifugeSDK{"go-" + encoding, func(t *testing.T) *exec.Cmd { return centrifugeCommand(t, "client", encoding) }})
	}
	return all
}

// CentrifugeSDKNamed returns the CentrifugeSDK with the given name.
func CentrifugeSDKNamed(name string) CentrifugeSDK {
	all := CentrifugeSDKs()
	return all[slices.IndexFunc(all, func(k CentrifugeSDK) bool { return k.Name == name })]
}

// centrifugeJSCommand returns the command that drives centrifuge-js, which "make deps" has
// installed.
func centrifugeJSCommand(t *testing.T, encoding string) *exec.Cmd {
	t.Helper()
	node := testenv.Program(t, "node")
	testenv.File(t, "centrifuge-js", "../clients/centrifuge/node_modules/centrifuge")
	return exec.Command(node, "../clients/centrifuge/node.js", encoding)
}

// CentrifugeRequest is an instruction from a test to a client.
type CentrifugeRequest struct {
	// Do is connect, disconnect, reconnect, subscribe, unsubscribe, resubscribe, publish, rpc,
	// presence, presence_stats or history.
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

	// JoinLeave asks for joins and leaves with a subscription.
	JoinLeave bool `json:"join_leave,omitempty"`
	// Delta is the format of the patches that a subscription asks for, and Filter is its tag
	// filter.
	Delta  string          `json:"delta,omitempty"`
	Filter json.RawMessage `json:"filter,omitempty"`
	// Cookie is sent with the WebSocket handshake of connect.
	Cookie string `json:"cookie,omitempty"`
	// Compression makes centrifuge-go offer permessage-deflate, as centrifuge-js always does.
	Compression bool `json:"compression,omitempty"`

	Channel string              `json:"channel,omitempty"`
	Method  string              `json:"method,omitempty"`
	Data    string              `json:"data,omitempty"` // JSON text; also for connect and subscribe
	Since   *CentrifugePosition `json:"since,omitempty"`
	Limit   int                 `json:"limit,omitempty"`
	Reverse bool                `json:"reverse,omitempty"`
}

// CentrifugePosition is a position in a channel, from which a client can resume.
type CentrifugePosition struct {
	Offset int64  `json:"offset,string"`
	Epoch  string `json:"epoch"`
}

// CentrifugeEvent is an event that a client printed.
type CentrifugeEvent struct {
	// Event is the SDK's name for the event, or a name of the test program: "ready" means that the
	// program has started, and "token" that the SDK asked for a token. "published", "rpc",
	// "presence", "presence_stats" and "history" carry the result of a request.
	Event   string
	Channel string
	// Code is an error or disconnect code. Codes below 100 come from the SDK, and all other codes
	// from the server.
	Code   int
	Reason string
	Data   string // the payload, as JSON text
	CentrifugePosition
	Recovered     bool
	WasRecovering bool `json:"was_recovering"`
	Publications  []CentrifugeEvent

	Client     string         // in "connected": the client's ID
	Info       CentrifugeInfo // the sender of a publication, or the member that joins or leaves
	Tags       map[string]string
	Clients    map[string]CentrifugeInfo // in "presence": the members, by client ID
	NumClients int                       `json:"num_clients"`
	NumUsers   int                       `json:"num_users"`

	Line string // the line that the client printed
}

// CentrifugeInfo describes a client to other clients. ConnInfo and ChanInfo are JSON text.
type CentrifugeInfo struct {
	User, Client       string
	ConnInfo, ChanInfo string
}

// CentrifugeClient is an SDK client that runs in a separate process.
type CentrifugeClient struct {
	T     *testing.T
	Name  string
	Stdin io.Writer
	// Process is the client's process, or nil if the client runs in a browser.
	Process *os.Process

	mu       sync.Mutex
	events   []CentrifugeEvent
	consumed int // how many events Next has consumed
}

// Start starts a client without connecting it.
func (k CentrifugeSDK) Start(t *testing.T) *CentrifugeClient {
	t.Helper()
	cmd := k.command(t)
	output := new(SyncBuffer)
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
	c := &CentrifugeClient{T: t, Name: k.Name, Stdin: stdin, Process: cmd.Process}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		c.Read(stdout)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("%s: the last events are\n%s\n%s", k.Name, c.Tail(20), output)
		}
	})
	c.Next("ready", "")
	return c
}

// Connect starts a client and tells it to connect.
func (k CentrifugeSDK) Connect(t *testing.T, r CentrifugeRequest) *CentrifugeClient {
	t.Helper()
	c := k.Start(t)
	r.Do = "connect"
	c.Do(r)
	return c
}

// Read records the events that the client prints to stdout, until stdout ends.
func (c *CentrifugeClient) Read(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		var e CentrifugeEvent
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			e.Event = "not JSON"
		}
		e.Line = lines.Text()
		c.mu.Lock()
		c.events = append(c.events, e)
		c.mu.Unlock()
	}
}

// Tail returns the last count events, one per line.
func (c *CentrifugeClient) Tail(count int) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b strings.Builder
	for _, e := range c.events[max(0, len(c.events)-count):] {
		fmt.Fprintf(&b, "%.200s\n", e.Line)
	}
	return b.String()
}

// Do sends an instruction to the client without waiting for its result.
func (c *CentrifugeClient) Do(r CentrifugeRequest) {
	c.T.Helper()
	line, err := json.Marshal(r)
	if err != nil {
		c.T.Fatal(err)
	}
	if _, err := c.Stdin.Write(append(line, '\n')); err != nil {
		c.T.Fatalf("%s: %s: %v", c.Name, line, err)
	}
}

// Next waits for an event with the given name and channel and returns it, skipping earlier events.
// An empty channel matches any channel.
func (c *CentrifugeClient) Next(event, channel string) (found CentrifugeEvent) {
	c.T.Helper()
	Eventually(c.T, fmt.Sprintf("%s: %s %s", c.Name, event, channel), func() bool {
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

// Ask tells the client to send a request to the server, and returns the result.
func (c *CentrifugeClient) Ask(r CentrifugeRequest) CentrifugeEvent {
	c.T.Helper()
	answer := r.Do
	if answer == "publish" {
		answer = "published"
	}
	c.Do(r)
	return c.Next(answer, "")
}

// Subscribe subscribes to the channels and waits until all subscriptions are confirmed.
func (c *CentrifugeClient) Subscribe(channels ...string) {
	c.T.Helper()
	for _, channel := range channels {
		c.Do(CentrifugeRequest{Do: "subscribe", Channel: channel})
	}
	for _, channel := range channels {
		c.AwaitSubscribed(channel, 1)
	}
}

// AwaitSubscribed waits until the client has subscribed to channel the given number of times.
func (c *CentrifugeClient) AwaitSubscribed(channel string, times int) {
	c.T.Helper()
	Eventually(c.T, fmt.Sprintf("%s: subscribed to %s %d times", c.Name, channel, times), func() bool {
		return len(c.EventsOf("subscribed", channel)) >= times
	})
}

// EventsOf returns all events so far that have the given name and channel.
func (c *CentrifugeClient) EventsOf(event, channel string) (found []CentrifugeEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		if e.Event == event && e.Channel == channel {
			found = append(found, e)
		}
	}
	return found
}

// ExpectMessages waits until the client has received len(want) messages on channel since it
// started. It checks that their data is exactly want, in order.
func (c *CentrifugeClient) ExpectMessages(channel string, want ...string) (got []CentrifugeEvent) {
	c.T.Helper()
	// The timeout starts again with each message, because large messages are slow on a busy
	// machine.
	for hasMore := true; hasMore && len(got) < len(want); {
		before := len(got)
		hasMore = Poll(func() bool { got = c.EventsOf("publication", channel); return len(got) > before })
	}
	got = c.EventsOf("publication", channel)
	if i := firstDifference(got, want); i >= 0 {
		at := func(data []string) []string { return data[min(i, len(data)):min(i+3, len(data))] }
		c.T.Errorf("%s: %s has %d messages, want %d; from the %dth on they are %.200q, want %.200q", c.Name, channel, len(got), len(want), i+1, at(DataOf(got)), at(want))
	}
	return got
}

// firstDifference returns the first index at which the data of got differs from want, or -1.
func firstDifference(got []CentrifugeEvent, want []string) int {
	data := DataOf(got)
	if slices.Equal(data, want) {
		return -1
	}
	i := 0
	for i < len(data) && i < len(want) && data[i] == want[i] {
		i++
	}
	return i
}

// DataOf returns the data of each event.
func DataOf(events []CentrifugeEvent) (data []string) {
	for _, e := range events {
		data = append(data, e.Data)
	}
	return data
}

// Exercise makes a connected client subscribe, publish, read history and resume, using keys
// derived from name.
func (c *CentrifugeClient) Exercise(s *CentrifugeServer, name string) {
	c.T.Helper()
	key, open := name, "chat:"+name
	c.Subscribe(key, open)
	s.PushAll(c.T, key, NumberRange(1, 20)...)
	c.ExpectMessages(key, NumberRange(1, 20)...)

	if got := c.Ask(CentrifugeRequest{Do: "publish", Channel: open, Data: `"🐎"`}); got.Code != 0 {
		c.T.Errorf("publish: %s", got.Line)
	}
	if got := c.Ask(CentrifugeRequest{Do: "publish", Channel: key, Data: "1"}); got.Code != CentrifugeNotPermitted {
		c.T.Errorf("publish without permission: %s", got.Line)
	}
	if got := c.Ask(CentrifugeRequest{Do: "history", Channel: key, Limit: 3}); len(got.Publications) != 3 {
		c.T.Errorf("the first three messages: %s", got.Line)
	}
	c.ExpectMessages(open, `"🐎"`)
	c.askHistoryConcurrently(key, 100)

	c.Do(CentrifugeRequest{Do: "disconnect"})
	c.Next("disconnected", "")
	s.PushAll(c.T, key, NumberRange(21, 40)...)
	c.Do(CentrifugeRequest{Do: "reconnect"})
	c.ExpectMessages(key, NumberRange(1, 40)...)
}

// askHistoryConcurrently makes the client send many history requests for key, so that several are
// pending at the server at once. It waits until all are answered.
func (c *CentrifugeClient) askHistoryConcurrently(key string, times int) {
	c.T.Helper()
	for range times {
		c.Do(CentrifugeRequest{Do: "history", Channel: key, Limit: 1})
	}
	for range times {
		if got := c.Next("history", ""); len(got.Publications) != 1 {
			c.T.Fatalf("one of %d requests for a message: %s", times, got.Line)
		}
	}
}

// NumberRange returns the numbers from first to last as messages.
func NumberRange(first, last int) (all []string) {
	for i := first; i <= last; i++ {
		all = append(all, fmt.Sprint(i))
	}
	return all
}
