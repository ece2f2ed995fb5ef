package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/redis/go-redis/v9"

	"gopush/client"
	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/testkit"
)

// subscribeProtocol is a protocol with which a test client subscribes. Its receive function
// connects to a node and reads messages until the connection ends.
type subscribeProtocol struct {
	name       string
	resumes    bool // the client asks for missed messages
	admin      bool // the client connects to an admin listener
	storedOnly bool // the client receives stored messages only
	receive    func(ctx context.Context, d *testClient, addr string) error
}

// subscribeProtocols returns all protocols for subscribing.
func subscribeProtocols() []subscribeProtocol {
	return []subscribeProtocol{
		{name: "subscriber RESP", resumes: true, receive: listenRESP},
		{name: "subscriber WebSocket", resumes: true, receive: listenWebSocket},
		{name: "SDK", resumes: true, receive: listenSDK},
		{name: "SUBSCRIBE", receive: listenSubscribe},
		{name: "PSUBSCRIBE", admin: true, receive: listenPattern},
		{name: "XREAD", resumes: true, storedOnly: true, receive: listenXRead},
		{name: "XREADGROUP", resumes: true, storedOnly: true, receive: listenGroup},
	}
}

// resumingProtocols returns the protocols that can resume, and so never miss a stored message.
func resumingProtocols() []subscribeProtocol {
	return slices.DeleteFunc(subscribeProtocols(), func(d subscribeProtocol) bool { return !d.resumes })
}

// testClient is a client that subscribes to one key. Whenever its connection ends, it reconnects to
// the next node.
type testClient struct {
	subscribeProtocol
	key              string
	wantsStored      bool // the client must receive all acknowledged stored messages
	wantsUnstored    bool // the client must also receive the unstored messages
	allowsReordering bool // messages may come out of order

	cancel          context.CancelFunc
	ended           chan struct{}
	firstSubscribed chan struct{} // closed after the first successful subscription

	mu       sync.Mutex
	nodes    []*testkit.Member // the nodes that it connects to, in turn
	got      []receivedMessage
	payloads map[string]bool // the set of received payloads
	connects int
	lastID   int64    // the ID of the last received message
	gaps     []string // the gap notices that the client received
	lastErr  error    // why the last connection ended
}

func (d *testClient) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprintf("%s of %s, first at %s, %d connections, the last ended with %v", d.name, d.key, d.nodes[0].Name, d.connects, d.lastErr)
}

// startClient starts a client and waits until it is subscribed. The client connects to the first of
// the given members, and uses the next member each time it reconnects. If its protocol can resume,
// the client begins with the stored messages.
func startClient(c *testkit.Cluster, protocol subscribeProtocol, key string, at *testkit.Member, others ...*testkit.Member) *testClient {
	c.T.Helper()
	d := launchClient(c, protocol, key, at, others...)
	select {
	case <-d.firstSubscribed:
	case <-time.After(testkit.WaitTimeout):
		c.T.Fatalf("%s: is not subscribed", d)
	}
	return d
}

// launchClient is like startClient, but does not wait for the subscription.
func launchClient(c *testkit.Cluster, protocol subscribeProtocol, key string, at *testkit.Member, others ...*testkit.Member) *testClient {
	d := &testClient{
		subscribeProtocol: protocol, key: key, nodes: append([]*testkit.Member{at}, others...), wantsStored: protocol.resumes, wantsUnstored: false,
		payloads: map[string]bool{}, firstSubscribed: make(chan struct{}), ended: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(c.T.Context())
	d.cancel = cancel
	go d.run(ctx)
	c.T.Cleanup(d.stop)
	return d
}

// requireAllMessages declares that the client's connection will stay open, so it must receive every
// message that its protocol can deliver.
func (d *testClient) requireAllMessages() *testClient {
	d.wantsStored, d.wantsUnstored = true, !d.subscribeProtocol.storedOnly
	return d
}

// run connects and reconnects until ctx ends.
func (d *testClient) run(ctx context.Context) {
	defer close(d.ended)
	for turn := 0; ctx.Err() == nil; turn++ {
		at := d.nodes[turn%len(d.nodes)].Addrs
		addr := at[0]
		if d.admin {
			addr = at[1]
		}
		err := d.subscribeProtocol.receive(ctx, d, addr)
		if ctx.Err() != nil {
			return
		}
		d.mu.Lock()
		d.lastErr = err
		d.mu.Unlock()
		sleep.For(ctx, 20*time.Millisecond) // Avoid a busy loop while the nodes are down.
	}
}

// runningMember returns one of the client's nodes that is still running.
func (d *testClient) runningMember() *testkit.Member {
	for _, m := range d.nodes {
		if m.Process.Running() {
			return m
		}
	}
	return d.nodes[0]
}

// stop disconnects the client and waits for its goroutine.
func (d *testClient) stop() {
	d.cancel()
	<-d.ended
}

// recordSubscribed records a successful subscription.
func (d *testClient) recordSubscribed() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.connects++
	if d.connects == 1 {
		close(d.firstSubscribed)
	}
}

// recordMessage records a received message.
func (d *testClient) recordMessage(payload string, id int64) {
	payload = strings.Trim(payload, `"`)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.got = append(d.got, receivedMessage{payload, id, d.connects})
	d.payloads[payload] = true
	d.lastID = max(d.lastID, id)
}

func (d *testClient) recordGap(what string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gaps = append(d.gaps, fmt.Sprintf("connection %d: %s", d.connects, what))
}

func (d *testClient) resumeID() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lastID
}

func (d *testClient) messages() []receivedMessage {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.got)
}

func (d *testClient) reportedGaps() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.gaps)
}

// connections returns how many times the client has subscribed.
func (d *testClient) connections() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.connects
}

// missing returns those of the given payloads that the client has not received.
func (d *testClient) missing(want map[string]int64) (payloads []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for payload := range want {
		if !d.payloads[payload] {
			payloads = append(payloads, payload)
		}
	}
	return payloads
}

// expectNoReconnects checks that each client has subscribed exactly once.
func expectNoReconnects(t *testing.T, clients ...*testClient) {
	t.Helper()
	for _, d := range clients {
		if d.connections() != 1 {
			t.Errorf("%s: want the one connection that it began with", d)
		}
	}
}

// dialUntilDone opens a connection that is closed when ctx ends.
func dialUntilDone(ctx context.Context, addr string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: testkit.WaitTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return conn, nil
}

// longHeartbeat is the clients' heartbeat interval in seconds. No test runs that long, so the
// clients never send a heartbeat.
const longHeartbeat = "600"

// listenRESP subscribes with "sub KEY HEARTBEAT TOKEN VERSION MID".
func listenRESP(ctx context.Context, d *testClient, addr string) error {
	conn, err := dialUntilDone(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, testkit.EncodeCommand("sub", d.key, longHeartbeat, "", "1", strconv.FormatInt(d.resumeID(), 10))); err != nil {
		return err
	}
	return d.readSubscriberProtocol(newReplyReader(conn))
}

// newReplyReader returns a function that reads the next reply or message of the subscriber protocol
// from a RESP connection.
func newReplyReader(conn net.Conn) func() (string, error) {
	r := bufio.NewReader(conn)
	return func() (string, error) {
		line, err := r.ReadString('\n')
		if err != nil || !strings.HasPrefix(line, "$") {
			return line, err
		}
		return r.ReadString('\n') // The test messages contain no line ends.
	}
}

// readSubscriberProtocol handles the replies and messages of the subscriber protocol until the
// given read function returns an error.
func (d *testClient) readSubscriberProtocol(next func() (string, error)) error {
	for {
		text, err := next()
		if err != nil {
			return err
		}
		switch {
		case strings.HasPrefix(text, "+h"):
			d.recordSubscribed()
		case strings.HasPrefix(text, "+g"):
			d.recordGap(fmt.Sprintf("%q after %d", text, d.resumeID()))
		case strings.HasPrefix(text, "{"):
			var m testkit.SubscriberMessage
			if err := json.Unmarshal([]byte(text), &m); err != nil {
				return err
			}
			if m.Prev != nil && *m.Prev > d.resumeID() {
				d.recordGap(fmt.Sprintf("%s with ID %d follows %d, but the last received ID is %d", m.Msg, m.ID, *m.Prev, d.resumeID()))
			}
			d.recordMessage(string(m.Msg), m.ID)
		default:
			return fmt.Errorf("got the reply %q", text)
		}
	}
}

func listenWebSocket(ctx context.Context, d *testClient, addr string) error {
	query := url.Values{"key": {d.key}, "heartbeat": {longHeartbeat}, "ver": {"1"}, "mid": {fmt.Sprint(d.resumeID())}}
	conn, _, err := websocket.Dial(ctx, "ws://"+addr+"/sub?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	defer conn.CloseNow()
	return d.readSubscriberProtocol(func() (string, error) {
		_, text, err := conn.Read(ctx)
		return string(text), err
	})
}

// listenSDK subscribes with the package gopush/client, for one connection only. It keeps that
// package from reconnecting, because the package would always use the same node.
func listenSDK(ctx context.Context, d *testClient, addr string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := client.Subscribe(ctx, client.Config{
		Addr: addr, Key: d.key, After: message.FormatID(d.resumeID()),
		OnConnect:    func(string) { d.recordSubscribed() },
		OnDisconnect: func(err error, _ time.Duration) { cancel(err) },
		OnGap:        func(g client.Gap) { d.recordGap(fmt.Sprintf("%+v", g)) },
	}, func(m client.Message) error {
		d.recordMessage(string(m.Payload), m.Mid)
		return nil
	})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// newPusherRedisClient returns a client for one pusher.
func newPusherRedisClient(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, DialTimeout: testkit.WaitTimeout, ReadTimeout: testkit.WaitTimeout})
}

// newSubscriberRedisClient returns a Redis client for one subscriber. Its connections are closed
// when ctx ends, even during a blocking read.
func newSubscriberRedisClient(ctx context.Context, addr string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: addr, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, ReadTimeout: testkit.WaitTimeout,
		Dialer: func(_ context.Context, _, addr string) (net.Conn, error) { return dialUntilDone(ctx, addr) },
	})
}

func listenSubscribe(ctx context.Context, d *testClient, addr string) error {
	return d.readPubSub(ctx, addr, "SUBSCRIBE", d.key)
}

// listenPattern subscribes with a pattern that matches only the client's key.
func listenPattern(ctx context.Context, d *testClient, addr string) error {
	return d.readPubSub(ctx, addr, "PSUBSCRIBE", "["+d.key[:1]+"]"+d.key[1:])
}

// readPubSub sends a subscribe command in RESP2 and records the messages that arrive.
func (d *testClient) readPubSub(ctx context.Context, addr string, subscribe ...string) error {
	conn, err := dialUntilDone(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, testkit.EncodeCommand(subscribe...)); err != nil {
		return err
	}
	r := bufio.NewReader(conn)
	for {
		fields, err := readArray(r)
		if err != nil {
			return err
		}
		if fields[0] == "message" || fields[0] == "pmessage" {
			d.recordMessage(fields[len(fields)-1], 0)
		} else {
			d.recordSubscribed()
		}
	}
}

// readArray reads an array of bulk strings and integers, as text.
func readArray(r *bufio.Reader) (fields []string, err error) {
	line := func() string {
		text, failed := r.ReadString('\n')
		err = errors.Join(err, failed)
		return strings.TrimSpace(text)
	}
	head := line()
	count, failed := strconv.Atoi(strings.TrimPrefix(head, "*"))
	if failed != nil && err == nil {
		return nil, fmt.Errorf("got the reply %q", head)
	}
	for range count {
		field := line()
		if strings.HasPrefix(field, "$") {
			field = line()
		}
		fields = append(fields, field)
	}
	if len(fields) == 0 && err == nil {
		err = errors.New("got an empty array")
	}
	return fields, err
}

func listenXRead(ctx context.Context, d *testClient, addr string) error {
	c := newSubscriberRedisClient(ctx, addr)
	defer c.Close()
	if err := c.Ping(ctx).Err(); err != nil {
		return err
	}
	d.recordSubscribed()
	for {
		streams, err := c.XRead(ctx, &redis.XReadArgs{Streams: []string{d.key, message.FormatID(d.resumeID())}, Count: 100, Block: 10 * time.Second}).Result()
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err != nil {
			return err
		}
		if err := d.recordStreams(streams); err != nil {
			return err
		}
	}
}

// recordStreams records the messages in the result of XREAD or XREADGROUP.
func (d *testClient) recordStreams(streams []redis.XStream) error {
	for _, s := range streams {
		for _, m := range s.Messages {
			id, err := message.ParseID(m.ID)
			if err != nil {
				return err
			}
			d.recordMessage(fmt.Sprint(m.Values["msg"]), id)
		}
	}
	return nil
}

// listenGroup reads through a consumer group that only this client uses. A message that it read but
// could not acknowledge is delivered again, and does not count as a duplicate.
func listenGroup(ctx context.Context, d *testClient, addr string) error {
	c := newSubscriberRedisClient(ctx, addr)
	defer c.Close()
	if err := c.XGroupCreateMkStream(ctx, d.key, d.group(), "0").Err(); err != nil && !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		return err
	}
	d.recordSubscribed()
	for from := "0"; ; {
		streams, err := c.XReadGroup(ctx, &redis.XReadGroupArgs{Group: d.group(), Consumer: "c", Streams: []string{d.key, from}, Count: 100, Block: 10 * time.Second}).Result()
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err != nil {
			return err
		}
		var ids []string
		for i := range streams {
			for _, m := range streams[i].Messages {
				ids = append(ids, m.ID)
			}
			streams[i].Messages = slices.DeleteFunc(streams[i].Messages, func(m redis.XMessage) bool {
				id, err := message.ParseID(m.ID)
				return err == nil && id <= d.resumeID()
			})
		}
		if err := d.recordStreams(streams); err != nil {
			return err
		}
		if len(ids) == 0 {
			from = ">" // No message is pending, so read new ones.
			continue
		}
		if err := c.XAck(ctx, d.key, d.group(), ids...).Err(); err != nil {
			return err
		}
	}
}

// group returns the name of the client's consumer group.
func (d *testClient) group() string { return fmt.Sprintf("device %p", d) }
