package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/client"
	"gopush/internal/testkit"
)

// Three nodes are restarted one after another while all of them receive pushes. Clients lose no
// messages. Their reconnects, measured at the clients, never exceed drain_rate per second.
func TestClusterRollingRestart(t *testing.T) {
	t.Parallel()
	const clients, keys, rate = 120, 6, 40
	c := testkit.NewCluster(t, testkit.ClusterConfig{Flags: []string{"--drain-rate", strconv.Itoa(rate)}})
	r := &rollingLoad{t: t, c: c, pushed: make([][]int, keys)}
	r.connect(clients)
	r.beginPushing()
	began, late := time.Now(), testkit.MeasureStalls()
	for _, m := range c.Members {
		if err := m.Stop(); err != nil {
			t.Errorf("%s ended with %v\n%s", m.Name, err, m.Stderr)
		}
		m.Start()
		c.AwaitRing(c.Members...)
	}
	took := time.Since(began)
	r.end()
	r.checkReconnectRate(took, clients, rate, late())
}

// rollingLoad holds the clients, the pushers and the counters of a rolling restart.
type rollingLoad struct {
	t       *testing.T
	c       *testkit.Cluster
	front   *balancer // if not nil, clients and backends connect through it
	clients []*rollingClient

	apiKeyMu sync.RWMutex // read-locked during each push
	apiKey   string       // the API key that backends send; empty for none

	mu sync.Mutex
	// pushed holds the acknowledged message numbers, by key. The mutex mu guards this field and the
	// fields below.
	pushed          [][]int
	retries         int            // the number of failed pushes that were retried
	permanentErrors map[string]int // counts of rejections without a retry time, by text
	dials           []time.Time

	receiving, pushing         sync.WaitGroup
	stopReceiving, stopPushing context.CancelFunc // set by connect and beginPushing
}

// connect starts the given number of clients, spread over all keys, and waits until they are
// subscribed. They run until r.end is called, which also cancels the returned context.
func (r *rollingLoad) connect(clients int) context.Context {
	r.t.Helper()
	ctx, leave := context.WithCancel(r.t.Context())
	r.stopReceiving = leave
	r.t.Cleanup(r.receiving.Wait) // The test's context is already canceled when this runs.
	for i := range clients {
		d := r.newClient(i, i%len(r.pushed))
		r.receiving.Go(func() { d.run(ctx) })
	}
	testkit.Eventually(r.t, "all clients are connected", func() bool { return r.subscriberCount() == clients })
	return ctx
}

// beginPushing starts one backend for each key. The backends push until r.end is called, which also
// cancels the returned context.
func (r *rollingLoad) beginPushing() context.Context {
	ctx, stop := context.WithCancel(r.t.Context())
	r.stopPushing = stop
	r.t.Cleanup(r.pushing.Wait)
	for key := range r.pushed {
		r.pushing.Go(func() { r.push(ctx, key) })
	}
	return ctx
}

// end stops the backends, waits until the clients have all acknowledged messages, and then stops
// the clients.
func (r *rollingLoad) end() {
	r.t.Helper()
	r.stopPushing()
	r.pushing.Wait()
	testkit.Eventually(r.t, "all messages have arrived", r.isComplete)
	r.stopReceiving()
	r.receiving.Wait()
}

// rollingClient is a client of one of three kinds: the package gopush/client over RESP, the same
// package over WebSocket, or a raw client that ignores retry times and reconnects immediately.
type rollingClient struct {
	r     *rollingLoad
	key   int
	kind  int
	nodes []string

	mu sync.Mutex
	// got holds the received message numbers. The mutex mu guards this field and the fields below.
	got   []int
	last  int64 // the ID of the last message
	dials int
	gaps  int
}

func (r *rollingLoad) newClient(i, key int) *rollingClient {
	d := &rollingClient{r: r, key: key, kind: i % 3}
	for n := range r.c.Members {
		d.nodes = append(d.nodes, r.c.Members[(i/3+n)%len(r.c.Members)].Addrs[0])
	}
	if r.front != nil {
		d.nodes = []string{r.front.public}
	}
	r.clients = append(r.clients, d)
	return d
}

func rollingKey(n int) string { return "rolling-" + strconv.Itoa(n) }

// run keeps the client connected until ctx ends.
func (d *rollingClient) run(ctx context.Context) {
	if d.kind == 2 {
		for turn := 0; ctx.Err() == nil; turn++ {
			d.connectOnce(ctx, d.nodes[turn%len(d.nodes)])
		}
		return
	}
	scheme := []string{"tcp://", "ws://"}[d.kind]
	err := client.Subscribe(ctx, client.Config{
		Addr: scheme + strings.Join(d.nodes, ","+scheme), Key: rollingKey(d.key), After: "0",
		Dial:  func(ctx context.Context, _, addr string) (net.Conn, error) { return d.dial(ctx, addr) },
		OnGap: func(client.Gap) { d.mu.Lock(); d.gaps++; d.mu.Unlock() },
	}, func(m client.Message) error { d.recordMessage(m.Mid, string(m.Payload)); return nil })
	if ctx.Err() == nil {
		d.r.t.Errorf("a client was refused: %v", err)
	}
}

// dial opens a connection, and records the time if it is a reconnect.
func (d *rollingClient) dial(ctx context.Context, addr string) (net.Conn, error) {
	d.mu.Lock()
	again := d.dials > 0
	d.dials++
	d.mu.Unlock()
	if again {
		d.r.mu.Lock()
		d.r.dials = append(d.r.dials, time.Now())
		d.r.mu.Unlock()
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// connectOnce makes one connection for a client that ignores retry times.
func (d *rollingClient) connectOnce(ctx context.Context, addr string) {
	conn, err := d.dial(ctx, addr)
	if err != nil {
		return
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	defer conn.Close()
	fmt.Fprint(conn, testkit.EncodeCommand("sub", rollingKey(d.key), "60", "", "1", strconv.FormatInt(d.last, 10)))
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		var m testkit.SubscriberMessage
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "+g"):
			d.mu.Lock()
			d.gaps++
			d.mu.Unlock()
		case json.Unmarshal([]byte(line), &m) == nil && m.ID > 0:
			d.recordMessage(m.ID, string(m.Msg))
		}
	}
}

// recordMessage records a message and checks that its ID is higher than the previous one. The order
// of the numbers is checked later by checkMessages.
func (d *rollingClient) recordMessage(id int64, payload string) {
	number, err := strconv.Atoi(payload)
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil || id <= d.last {
		d.r.t.Errorf("a client got %q with ID %d after %d", payload, id, d.last)
	}
	d.last = id
	d.got = append(d.got, number)
}

// push pushes increasing numbers to a key, using the nodes in turn. It retries each number until it
// is acknowledged.
func (r *rollingLoad) push(ctx context.Context, key int) {
	backend := testkit.HTTPClient()
	for number, turn := 1, key; ctx.Err() == nil; turn++ {
		at := r.c.Members[turn%len(r.c.Members)].Addrs[1]
		if r.front != nil {
			at = r.front.admin
		}
		err := r.pushOnce(backend, at, key, number)
		r.mu.Lock()
		if err != nil {
			r.retries++
			r.recordRejection(err)
		} else {
			r.pushed[key] = append(r.pushed[key], number)
			number++
		}
		r.mu.Unlock()
		time.Sleep(20 * time.Millisecond) // This limits the load to 50 pushes per second and key.
	}
}

// recordRejection records a rejection without a retry time, which would make a backend give up. The
// caller must hold mu.
func (r *rollingLoad) recordRejection(err error) {
	if a, ok := errors.AsType[*statusError](err); ok && a.retryAfter == "" {
		if r.permanentErrors == nil {
			r.permanentErrors = map[string]int{}
		}
		r.permanentErrors[err.Error()]++
	}
}

// pushOnce pushes a number with an idempotency key, so a failed call can be retried safely.
func (r *rollingLoad) pushOnce(backend *http.Client, at string, key, number int) error {
	return r.post(backend, at, rollingKey(key)+"?expire=600", number, "Idempotency-Key", strconv.Itoa(number))
}

// post pushes a number to the node at the given address. The key may be followed by a query string.
// The last arguments are header names and values, in alternation.
func (r *rollingLoad) post(backend *http.Client, at, key string, number int, header ...string) error {
	req, err := http.NewRequest("POST", "http://"+at+"/v1/push/"+key, strings.NewReader(strconv.Itoa(number)))
	if err != nil {
		return err
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	r.apiKeyMu.RLock()
	defer r.apiKeyMu.RUnlock()
	if r.apiKey != "" {
		req.Header.Set("X-API-Key", r.apiKey)
	}
	resp, err := backend.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return newStatusError(resp)
	}
	_, err = io.Copy(io.Discard, resp.Body) // Otherwise the connection cannot be reused.
	return err
}

// statusError is an HTTP response whose status is not 200.
type statusError struct {
	status     int
	retryAfter string
	text       string
}

func (r *statusError) Error() string { return fmt.Sprintf("%d %s", r.status, r.text) }

func newStatusError(resp *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 300))
	return &statusError{resp.StatusCode, resp.Header.Get("Retry-After"), string(text)}
}

func (r *rollingLoad) subscriberCount() (n int) {
	for _, m := range r.c.Members {
		n += int(m.MetricValue("gopush_subscribers_total"))
	}
	return n
}

// isComplete reports whether every client has received all acknowledged messages.
func (r *rollingLoad) isComplete() bool {
	return !slices.ContainsFunc(r.clients, func(d *rollingClient) bool { return r.missing(d) > 0 })
}

func (r *rollingLoad) missing(d *rollingClient) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	got := make(map[int]bool, len(d.got))
	for _, number := range d.got {
		got[number] = true
	}
	for _, number := range r.pushed[d.key] {
		if !got[number] {
			n++
		}
	}
	return n
}

// checkMessages compares the received messages with the acknowledged ones and logs the totals.
func (r *rollingLoad) checkMessages() {
	r.t.Helper()
	acknowledged, delivered, lost, duplicated, reordered, gaps := 0, 0, 0, 0, 0, 0
	for _, numbers := range r.pushed {
		acknowledged += len(numbers)
	}
	for _, d := range r.clients {
		delivered += len(d.got)
		lost += r.missing(d)
		gaps += d.gaps
		for i := 1; i < len(d.got); i++ {
			switch {
			case d.got[i] == d.got[i-1]:
				duplicated++
			case d.got[i] < d.got[i-1]:
				reordered++
			}
		}
	}
	for text, n := range r.permanentErrors {
		r.t.Errorf("%d pushes were refused without a retry time: %s", n, text)
	}
	r.t.Logf("%d pushes acknowledged, %d attempts repeated; %d deliveries to %d clients, %d lost, %d duplicated, %d out of order, %d gaps; %d reconnects",
		acknowledged, r.retries, delivered, len(r.clients), lost, duplicated, reordered, gaps, len(r.dials))
	if lost+duplicated+reordered+gaps > 0 || acknowledged == 0 {
		r.t.Error("messages were duplicated, out of order or missing: see the figures")
	}
}

// checkReconnectRate calls checkMessages and checks the rate at which the clients reconnected.
func (r *rollingLoad) checkReconnectRate(took time.Duration, clients, rate int, late time.Duration) {
	r.t.Helper()
	r.checkMessages()
	most := testkit.BusiestSecond(r.dials)
	r.t.Logf("rolling restart of %d nodes in %.1f s: at most %d reconnects in any second with drain_rate = %d; the test itself was late by %v at worst",
		len(r.c.Members), took.Seconds(), most, rate, late)
	if most > testkit.AllowedPerSecond(rate, late) {
		r.t.Errorf("%d clients reconnected within one second, want at most %d", most, rate)
	}
	if len(r.dials) < clients {
		r.t.Errorf("%d reconnects of %d clients, want one of each at least", len(r.dials), clients)
	}
}

// A node whose drain is canceled owns its keys again. This holds for every registry.
func TestClusterCanceledDrainRestoresOwnership(t *testing.T) {
	t.Parallel()
	for name, registry := range registries() {
		t.Run(name, func(t *testing.T) {
			repeatsOnZooKeeper(t, name)
			t.Parallel()
			c := testkit.NewCluster(t, faultFree(registry))
			m, others := c.Members[0], c.Members[1:]
			key := c.KeyOf(m)
			p := m.Subscribe(key, "", "1", "0")
			m.DrainAndWait()
			p.ExpectMatchAndEnd(`^\+r 0\r\n$`)
			c.AwaitRing(others...)
			// The drained node also accepts pushes and forwards them.
			for _, other := range c.Members {
				other.Push(key, `"`+other.Name+`"`, "?expire=60")
			}
			m.Drain("DELETE", http.StatusOK)
			c.AwaitRing(c.Members...)
			testkit.Eventually(t, "the node is ready again", func() bool { return testkit.DoHTTP(t, "GET", m.OpsURL("/readyz"), "").Status == http.StatusOK })
			p = m.Subscribe(key, "", "1", "0")
			for _, other := range c.Members {
				if got := p.Next(); string(got.Msg) != `"`+other.Name+`"` {
					t.Errorf("got %s, want what was pushed at %s during the drain", got.Msg, other.Name)
				}
			}
			others[0].Push(key, `"again"`, "?expire=0")
			if got := p.Next(); string(got.Msg) != `"again"` {
				t.Errorf("got %s, want what was pushed after it", got.Msg)
			}
		})
	}
}
