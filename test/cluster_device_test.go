package test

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
	"gopush/internal/message"
)

// dialect is a protocol with which a test client subscribes. Its listen function connects to a node
// and reads messages until the connection ends.
type dialect struct {
	name    string
	resumes bool // the client asks for missed messages
	admin   bool // the client connects to an admin listener
	stored  bool // the client receives stored messages only
	listen  func(ctx context.Context, d *listener, addr string) error
}

// dialects returns all protocols for subscribing.
func dialects() []dialect {
	return []dialect{
		{name: "legacy RESP", resumes: true, listen: listenRESP},
		{name: "legacy WebSocket", resumes: true, listen: listenWebSocket},
		{name: "SDK", resumes: true, listen: listenSDK},
		{name: "SUBSCRIBE", listen: listenSubscribe},
		{name: "PSUBSCRIBE", admin: true, listen: listenPattern},
		{name: "XREAD", resumes: true, stored: true, listen: listenXRead},
		{name: "XREADGROUP", resumes: true, stored: true, listen: listenGroup},
	}
}

// resuming returns the protocols that can resume, and so never miss a stored message.
func resuming() []dialect {
	return slices.DeleteFunc(dialects(), func(d dialect) bool { return !d.resumes })
}

// listener is a client that subscribes to one key. Whenever its connection ends, it reconnects to
// the next node.
type listener struct {
	dialect
	key      string
	complete bool // it must receive all acknowledged stored messages
	live     bool // it must also receive the unstored messages
	shuffled bool // messages may come out of order

	cancel context.CancelFunc
	ended  chan struct{}
	first  chan struct{} // closed after the first successful subscription

	mu     sync.Mutex
	at     []*member // the nodes that it connects to, in turn
	got    []receipt
	has    map[string]bool // the payloads in got
	visits int
	last   int64    // the ID of the last message
	gaps   []string // the gaps that were reported to it
	why    error    // why the last connection ended
}

func (d *listener) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprintf("%s of %s, first at %s, %d connections, the last ended with %v", d.name, d.key, d.at[0].name, d.visits, d.why)
}

// listen starts a client and waits until it is subscribed. The client connects to at first and to
// the others after that. If its protocol can resume, it begins with the stored messages.
func (c *cluster) listen(how dialect, key string, at *member, others ...*member) *listener {
	c.t.Helper()
	d := c.approach(how, key, at, others...)
	select {
	case <-d.first:
	case <-time.After(patience):
		c.t.Fatalf("%s: is not subscribed", d)
	}
	return d
}

// approach is like listen, but does not wait for the subscription.
func (c *cluster) approach(how dialect, key string, at *member, others ...*member) *listener {
	d := &listener{
		dialect: how, key: key, at: append([]*member{at}, others...), complete: how.resumes, live: false,
		has: map[string]bool{}, first: make(chan struct{}), ended: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	d.cancel = cancel
	go d.run(ctx)
	c.t.Cleanup(d.stop)
	return d
}

// undisturbed declares that the client's connection will stay open, so it must receive every
// message that its protocol can deliver.
func (d *listener) undisturbed() *listener {
	d.complete, d.live = true, !d.dialect.stored
	return d
}

// run connects and reconnects until ctx ends.
func (d *listener) run(ctx context.Context) {
	defer close(d.ended)
	for turn := 0; ctx.Err() == nil; turn++ {
		at := d.at[turn%len(d.at)].at
		addr := at[0]
		if d.admin {
			addr = at[1]
		}
		err := d.dialect.listen(ctx, d, addr)
		if ctx.Err() != nil {
			return
		}
		d.mu.Lock()
		d.why = err
		d.mu.Unlock()
		pause(ctx, 20*time.Millisecond) // Avoid a busy loop while the nodes are down.
	}
}

// member returns one of the client's nodes that is still running.
func (d *listener) member() *member {
	for _, m := range d.at {
		if m.process.Running() {
			return m
		}
	}
	return d.at[0]
}

// stop disconnects the client and waits for its goroutine.
func (d *listener) stop() {
	d.cancel()
	<-d.ended
}

// subscribed records a successful subscription.
func (d *listener) subscribed() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.visits++; d.visits == 1 {
		close(d.first)
	}
}

// take records a received message.
func (d *listener) take(payload string, mid int64) {
	payload = strings.Trim(payload, `"`)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.got = append(d.got, receipt{payload, mid, d.visits})
	d.has[payload] = true
	d.last = max(d.last, mid)
}

func (d *listener) gap(what string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.gaps = append(d.gaps, fmt.Sprintf("connection %d: %s", d.visits, what))
}

func (d *listener) after() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last
}

func (d *listener) receipts() []receipt {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.got)
}

func (d *listener) gapsTold() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.gaps)
}

// connections returns how many times the client has subscribed.
func (d *listener) connections() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.visits
}

// missing returns the payloads in want that the client has not received.
func (d *listener) missing(want map[string]int64) (payloads []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for payload := range want {
		if !d.has[payload] {
			payloads = append(payloads, payload)
		}
	}
	return payloads
}

// expectUndisturbed checks that each client has subscribed exactly once.
func expectUndisturbed(t *testing.T, devices ...*listener) {
	t.Helper()
	for _, d := range devices {
		if d.connections() != 1 {
			t.Errorf("%s: want the one connection that it began with", d)
		}
	}
}

// dialFor opens a connection that is closed when ctx ends.
func dialFor(ctx context.Context, addr string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: time.Second}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return conn, nil
}

// heartbeat is the clients' heartbeat interval in seconds. No test runs that long, so the clients
// never send a heartbeat.
const heartbeat = "600"

// listenRESP subscribes with "sub KEY HEARTBEAT TOKEN VERSION MID".
func listenRESP(ctx context.Context, d *listener, addr string) error {
	conn, err := dialFor(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, command("sub", d.key, heartbeat, "", "1", strconv.FormatInt(d.after(), 10))); err != nil {
		return err
	}
	return d.readLegacy(newLines(conn))
}

// newLines returns a function that reads the next reply or message of the subscriber protocol from
// a RESP connection.
func newLines(conn net.Conn) func() (string, error) {
	r := bufio.NewReader(conn)
	return func() (string, error) {
		line, err := r.ReadString('\n')
		if err != nil || !strings.HasPrefix(line, "$") {
			return line, err
		}
		return r.ReadString('\n') // The test messages contain no line ends.
	}
}

// readLegacy handles the replies and messages of the subscriber protocol until next fails.
func (d *listener) readLegacy(next func() (string, error)) error {
	for {
		text, err := next()
		if err != nil {
			return err
		}
		switch {
		case strings.HasPrefix(text, "+h"):
			d.subscribed()
		case strings.HasPrefix(text, "+g"):
			d.gap(fmt.Sprintf("%q after %d", text, d.after()))
		case strings.HasPrefix(text, "{"):
			var m legacyMessage
			if err := json.Unmarshal([]byte(text), &m); err != nil {
				return err
			}
			if m.Prev != nil && *m.Prev > d.after() {
				d.gap(fmt.Sprintf("%s with mid %d stands behind %d, the last that came is %d", m.Msg, m.Mid, *m.Prev, d.after()))
			}
			d.take(string(m.Msg), m.Mid)
		default:
			return fmt.Errorf("was told %q", text)
		}
	}
}

func listenWebSocket(ctx context.Context, d *listener, addr string) error {
	query := url.Values{"key": {d.key}, "heartbeat": {heartbeat}, "ver": {"1"}, "mid": {fmt.Sprint(d.after())}}
	conn, _, err := websocket.Dial(ctx, "ws://"+addr+"/sub?"+query.Encode(), nil)
	if err != nil {
		return err
	}
	defer conn.CloseNow()
	return d.readLegacy(func() (string, error) {
		_, text, err := conn.Read(ctx)
		return string(text), err
	})
}

// listenSDK makes one connection with the Go package. It keeps the package from reconnecting,
// because that would always use the same node.
func listenSDK(ctx context.Context, d *listener, addr string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	err := client.Subscribe(ctx, client.Config{
		Addr: addr, Key: d.key, After: message.FormatID(d.after()),
		OnConnect:    func(string) { d.subscribed() },
		OnDisconnect: func(err error, _ time.Duration) { cancel(err) },
		OnGap:        func(g client.Gap) { d.gap(fmt.Sprintf("%+v", g)) },
	}, func(m client.Message) error {
		d.take(string(m.Payload), m.Mid)
		return nil
	})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// redisClient returns a client for one pusher.
func redisClient(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, DialTimeout: time.Second, ReadTimeout: patience})
}

// redisListener returns a Redis client for one subscriber. Its connections are closed when ctx
// ends, even during a blocking read.
func redisListener(ctx context.Context, addr string) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: addr, MaxRetries: -1, DialerRetries: 1, PoolSize: 1, ReadTimeout: patience,
		Dialer: func(_ context.Context, _, addr string) (net.Conn, error) { return dialFor(ctx, addr) },
	})
}

func listenSubscribe(ctx context.Context, d *listener, addr string) error {
	return d.readPubSub(ctx, addr, "SUBSCRIBE", d.key)
}

// listenPattern subscribes with a pattern that matches only the client's key.
func listenPattern(ctx context.Context, d *listener, addr string) error {
	return d.readPubSub(ctx, addr, "PSUBSCRIBE", "["+d.key[:1]+"]"+d.key[1:])
}

// readPubSub sends a subscribe command in RESP2 and records the messages that arrive.
func (d *listener) readPubSub(ctx context.Context, addr string, subscribe ...string) error {
	conn, err := dialFor(ctx, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, command(subscribe...)); err != nil {
		return err
	}
	r := bufio.NewReader(conn)
	for {
		fields, err := readArray(r)
		if err != nil {
			return err
		}
		if fields[0] == "message" || fields[0] == "pmessage" {
			d.take(fields[len(fields)-1], 0)
		} else {
			d.subscribed()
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
		return nil, fmt.Errorf("was told %q", head)
	}
	for range count {
		field := line()
		if strings.HasPrefix(field, "$") {
			field = line()
		}
		fields = append(fields, field)
	}
	if len(fields) == 0 && err == nil {
		err = errors.New("was told nothing")
	}
	return fields, err
}

func listenXRead(ctx context.Context, d *listener, addr string) error {
	c := redisListener(ctx, addr)
	defer c.Close()
	if err := c.Ping(ctx).Err(); err != nil {
		return err
	}
	d.subscribed()
	for {
		streams, err := c.XRead(ctx, &redis.XReadArgs{Streams: []string{d.key, message.FormatID(d.after())}, Count: 100, Block: 10 * time.Second}).Result()
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err != nil {
			return err
		}
		if err := d.takeStreams(streams); err != nil {
			return err
		}
	}
}

// takeStreams records the messages in the result of XREAD or XREADGROUP.
func (d *listener) takeStreams(streams []redis.XStream) error {
	for _, s := range streams {
		for _, m := range s.Messages {
			mid, err := message.ParseID(m.ID)
			if err != nil {
				return err
			}
			d.take(fmt.Sprint(m.Values["msg"]), mid)
		}
	}
	return nil
}

// listenGroup reads through a consumer group that only this client uses. A message that it read but
// could not acknowledge is delivered again, and does not count as a duplicate.
func listenGroup(ctx context.Context, d *listener, addr string) error {
	c := redisListener(ctx, addr)
	defer c.Close()
	if err := c.XGroupCreateMkStream(ctx, d.key, d.group(), "0").Err(); err != nil && !strings.HasPrefix(err.Error(), "BUSYGROUP") {
		return err
	}
	d.subscribed()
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
				mid, err := message.ParseID(m.ID)
				return err == nil && mid <= d.after()
			})
		}
		if err := d.takeStreams(streams); err != nil {
			return err
		}
		if len(ids) == 0 {
			from = ">" // nothing is pending
			continue
		}
		if err := c.XAck(ctx, d.key, d.group(), ids...).Err(); err != nil {
			return err
		}
	}
}

// group returns the name of the client's consumer group.
func (d *listener) group() string { return fmt.Sprintf("device %p", d) }
