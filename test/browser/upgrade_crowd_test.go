package browser

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"gopush/client"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

const (
	crowdKey  = "room:1"
	crowdSize = 300
	// The backend makes this many concurrent pushes at a time, so that they share requests.
	crowdBurst    = 6
	crowdInterval = 200 * time.Millisecond
)

// A crowd is the viewers of one key in a cluster, and a backend that pushes comments to that key.
type crowd struct {
	t       *testing.T
	nodes   []string // the public addresses
	token   string
	viewers []*viewer

	joinedFrames atomic.Int64 // the frames that had several publications
	stopPushing  func()       // returns when the last push has its outcome

	mu           sync.Mutex
	acknowledged map[int64]string // the payloads, by message ID
}

func signViewerToken(t *testing.T) string { return testkit.SignCentrifuge(t, sdkSecret, "", time.Hour) }

// startCrowd connects the viewers, of which a third read event streams. When all are subscribed, it
// starts the backend.
func startCrowd(cluster *testkit.Cluster) *crowd {
	t := cluster.T
	c := &crowd{t: t, token: signViewerToken(t), acknowledged: map[int64]string{}}
	var admins []string
	for _, m := range cluster.Members {
		c.nodes, admins = append(c.nodes, m.Addrs[0]), append(admins, "http://"+m.Addrs[1])
	}

	var viewing sync.WaitGroup
	t.Cleanup(viewing.Wait)
	for i := range crowdSize {
		v := &viewer{crowd: c, number: i}
		listen := v.listenToCentrifuge
		if i < crowdSize/3 {
			listen = v.listenToEvents
		}
		c.viewers = append(c.viewers, v)
		viewing.Go(func() { v.run(t.Context(), listen) })
	}
	c.await("all viewers are subscribed", func(v *viewer) bool { return v.isSubscribed.Load() })

	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: strings.Join(admins, ",")})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var pushing sync.WaitGroup
	pushing.Go(func() { c.push(ctx, publisher) })
	c.stopPushing = func() {
		cancel()
		pushing.Wait()
	}
	t.Cleanup(c.stopPushing)
	return c
}

// push pushes bursts until ctx ends. It completes the last burst, so that no outcome is unknown.
func (c *crowd) push(ctx context.Context, publisher *client.Publisher) {
	for first := 0; sleep.For(ctx, crowdInterval) == nil; first += crowdBurst {
		var burst sync.WaitGroup
		for i := range crowdBurst {
			burst.Go(func() {
				if err := c.pushComment(publisher, first+i); err != nil && c.t.Context().Err() == nil {
					c.t.Errorf("the push of %d has failed: %v", first+i, err)
				}
			})
		}
		burst.Wait()
	}
}

// pushComment pushes a message that is too short to be compressed alone, unlike half a burst.
func (c *crowd) pushComment(publisher *client.Publisher, number int) error {
	payload := fmt.Sprintf(`"%d: %s"`, number, strings.Repeat("goal", 40))
	receipt, err := publisher.Push(c.t.Context(), crowdKey, []byte(payload))
	if err != nil {
		return err
	}
	id, err := message.ParseID(receipt.ID)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged[id] = payload
	return nil
}

// payloads returns the acknowledged payloads in the order of their IDs.
func (c *crowd) payloads() (all []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.acknowledged)) {
		all = append(all, c.acknowledged[id])
	}
	return all
}

// await waits until each viewer is done. It ends the test as soon as a viewer or a push has failed.
func (c *crowd) await(what string, isDone func(*viewer) bool) {
	c.t.Helper()
	var waiting []*viewer
	pollBrowser(func() bool {
		waiting = slices.DeleteFunc(slices.Clone(c.viewers), isDone)
		return len(waiting) == 0 || c.t.Failed()
	})
	if len(waiting) > 0 {
		v := waiting[0]
		c.t.Fatalf("not true for %d viewers: %s; viewer %d has %d messages", len(waiting), what, v.number, len(v.received()))
	}
}

// awaitProgress waits until each viewer has two more bursts than were acknowledged so far, and
// returns that number of messages.
func (c *crowd) awaitProgress() (count int) {
	c.t.Helper()
	count = len(c.payloads()) + 2*crowdBurst
	c.awaitCount(count)
	return count
}

func (c *crowd) awaitCount(count int) {
	c.t.Helper()
	c.await(fmt.Sprint(count, " messages have arrived"), func(v *viewer) bool { return len(v.received()) >= count })
}

// awaitJoinedFrames waits until the viewers have got further frames with several messages.
func (c *crowd) awaitJoinedFrames() {
	c.t.Helper()
	want := c.joinedFrames.Load() + crowdSize
	testkit.Eventually(c.t, "the nodes join frames", func() bool { return c.joinedFrames.Load() >= want })
}

// endAndCheck stops the backend, and checks that each viewer has got exactly the acknowledged
// messages, in order. It returns their payloads.
func (c *crowd) endAndCheck() (want []string) {
	c.t.Helper()
	c.stopPushing()
	want = c.payloads()
	c.awaitCount(len(want))
	for _, v := range c.viewers {
		if got := v.received(); !slices.Equal(got, want) {
			c.t.Fatalf("viewer %d has got messages that begin with\n%.6s\nwant\n%.6s", v.number, got, want)
		}
	}
	c.t.Logf("%d viewers have each got %d messages, with %d joined frames in all", len(c.viewers), len(want), c.joinedFrames.Load())
	return want
}

// A viewer subscribes to the key of its crowd, and resumes at another node whenever its connection
// ends. Unlike an SDK, it needs no process or tab, so a test can have hundreds.
type viewer struct {
	crowd        *crowd
	number       int
	isSubscribed atomic.Bool // stays true after the first subscription

	// These fields are the position, and belong to the goroutine of the method run.
	lastEventID string
	epoch       string
	offset      int64

	mu  sync.Mutex
	got []string
}

// errViewerFailed marks a gap notice, or a response after which a real client would not reconnect.
var errViewerFailed = errors.New("unexpected response")

// run calls listen for one node after another until ctx ends. Half of the viewers go through the
// nodes backwards, so that the viewers of a stopped node resume at both other nodes.
func (v *viewer) run(ctx context.Context, listen func(ctx context.Context, node string) error) {
	nodes := v.crowd.nodes
	step := []int{1, len(nodes) - 1}[v.number%2]
	for at := v.number; ctx.Err() == nil; at += step {
		node := nodes[at%len(nodes)]
		if err := listen(ctx, node); errors.Is(err, errViewerFailed) {
			v.crowd.t.Errorf("viewer %d at %s: %v", v.number, node, err)
			return
		}
		sleep.For(ctx, time.Duration(100+v.number)*time.Millisecond) // The viewer misses some messages.
	}
}

func (v *viewer) record(payload json.RawMessage) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.got = append(v.got, string(payload))
}

// received returns the payloads so far. The caller must not change them.
func (v *viewer) received() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.got
}

// listenToEvents reads one response as an EventSource does.
func (v *viewer) listenToEvents(ctx context.Context, node string) error {
	request, err := http.NewRequestWithContext(ctx, "GET", "http://"+node+"/v1/sub/"+crowdKey+"?token="+v.crowd.token, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", "text/event-stream")
	if v.lastEventID != "" {
		request.Header.Set("Last-Event-ID", v.lastEventID)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%w: the status is %s", errViewerFailed, response.Status)
	}

	event := map[string]string{}
	for body := bufio.NewReader(response.Body); ; {
		line, err := body.ReadString('\n')
		if err != nil {
			return err
		}
		if line != "\n" {
			field, value, _ := strings.Cut(line, ":")
			event[field] = strings.TrimSpace(value)
			continue
		}
		if err := v.handleEvent(event); err != nil {
			return err
		}
		clear(event)
	}
}

func (v *viewer) handleEvent(fields map[string]string) error {
	if id, ok := fields["id"]; ok {
		v.lastEventID = id
		v.isSubscribed.Store(true)
	}
	if fields["event"] == "gap" {
		return fmt.Errorf("%w: %v", errViewerFailed, fields)
	}
	if fields["event"] != "" || fields["data"] == "" {
		return nil
	}
	var m struct{ Msg json.RawMessage }
	if err := json.Unmarshal([]byte(fields["data"]), &m); err != nil {
		return fmt.Errorf("%w: %v: %w", errViewerFailed, fields, err)
	}
	v.record(m.Msg)
	return nil
}

// listenToCentrifuge makes one compressed connection as a Centrifuge SDK does.
func (v *viewer) listenToCentrifuge(ctx context.Context, node string) error {
	options := &websocket.DialOptions{CompressionMode: websocket.CompressionNoContextTakeover}
	conn, response, err := websocket.Dial(ctx, "ws://"+node+"/connection/websocket", options)
	if err != nil {
		return err
	}
	defer conn.CloseNow()
	if !strings.Contains(response.Header.Get("Sec-WebSocket-Extensions"), "permessage-deflate") {
		return fmt.Errorf("%w: the connection has no compression", errViewerFailed)
	}
	conn.SetReadLimit(-1)

	const commands = `{"id":1,"connect":{"token":%q}}` + "\n" + `{"id":2,"subscribe":{"channel":%q,"recover":%t,"epoch":%q,"offset":%d}}`
	if err := conn.Write(ctx, websocket.MessageText, fmt.Appendf(nil, commands, v.crowd.token, crowdKey, v.isSubscribed.Load(), v.epoch, v.offset)); err != nil {
		return err
	}
	for {
		_, frame, err := conn.Read(ctx)
		if code := websocket.CloseStatus(err); code >= 3500 && code < 4000 {
			return fmt.Errorf("%w: %w", errViewerFailed, err)
		}
		if err != nil {
			return err
		}
		if bytes.Count(frame, []byte(`"pub":`)) > 1 {
			v.crowd.joinedFrames.Add(1)
		}
		for reply := range bytes.Lines(frame) {
			if string(bytes.TrimSpace(reply)) == "{}" { // A ping and its pong are both empty.
				err = conn.Write(ctx, websocket.MessageText, reply)
			} else {
				err = v.handleReply(reply)
			}
			if err != nil {
				return err
			}
		}
	}
}

func (v *viewer) handleReply(text []byte) error {
	type publication struct {
		Data   json.RawMessage
		Offset int64
	}
	var reply struct {
		Error     struct{ Temporary bool }
		Connect   *struct{}
		Push      struct{ Pub *publication }
		Subscribe *struct {
			Recovered    bool
			Epoch        string
			Offset       int64
			Publications []publication
		}
	}
	if err := json.Unmarshal(text, &reply); err != nil {
		return fmt.Errorf("%w: %s: %w", errViewerFailed, text, err)
	}

	var publications []publication
	switch s := reply.Subscribe; {
	case reply.Connect != nil:
	case reply.Error.Temporary:
		return fmt.Errorf("a command has failed: %s", text)
	case reply.Push.Pub != nil:
		publications = []publication{*reply.Push.Pub}
	case s != nil && s.Recovered == v.isSubscribed.Load():
		v.epoch, v.offset, publications = s.Epoch, s.Offset, s.Publications
		v.isSubscribed.Store(true)
	default:
		return fmt.Errorf("%w: %s", errViewerFailed, text)
	}
	for _, p := range publications {
		v.offset = p.Offset
		v.record(p.Data)
	}
	return nil
}
