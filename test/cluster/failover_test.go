package cluster

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/coder/websocket"

	"gopush/internal/feature/events"
	"gopush/internal/testkit"
)

// endlessSession is a session timeout after which no test is still running. With it, the registry
// removes no node, and a push waits as long as the test wants.
const endlessSession = "10m"

// failover is a cluster of three nodes, one of which is about to fail. That node is also the
// leader.
type failover struct {
	*testkit.Cluster
	t             *testing.T
	entry, victim *testkit.Member
	keys          []string // unused keys of the victim
	subscribers   map[string]*testkit.RawConn
}

func startFailover(t *testing.T, cfg testkit.ClusterConfig, session string) *failover {
	cfg.Registry, cfg.Direct = storeRegistry, true
	cfg.Flags = []string{
		"--cluster.session-timeout", session, "--store-timeout", testkit.WaitTimeout.String(),
		"--namespace", `[{"prefix":"room:","subscribe":"everybody","publish":"everybody","expire":"1h"}]`,
	}
	if cfg.Postgres != nil {
		cfg.Flags = append(cfg.Flags, "--postgres.outbox")
	}
	f := &failover{Cluster: testkit.NewCluster(t, cfg), t: t, subscribers: map[string]*testkit.RawConn{}}
	for _, m := range f.Members {
		if m.Name == testkit.RingOf(f.Members).Owner(events.Key) {
			f.victim = m
		} else {
			f.entry = m
		}
	}
	f.keys = f.roomsOf(f.victim, 12)
	for _, key := range f.keys {
		f.subscribers[key] = f.entry.Subscribe(key)
	}
	return f
}

func (f *failover) roomsOf(m *testkit.Member, count int) (keys []string) {
	for i, owners := 0, testkit.RingOf(f.Members); len(keys) < count; i++ {
		if key := fmt.Sprint("room:", i); owners.Owner(key) == m.Name {
			keys = append(keys, key)
		}
	}
	return keys
}

func (f *failover) takeKey() (key string) {
	key, f.keys = f.keys[0], f.keys[1:]
	return key
}

// freeze suspends the victim, and waits until the entry node has noticed that.
func (f *failover) freeze() (resume func()) {
	resume = f.victim.Suspend()
	f.t.Cleanup(resume)
	f.awaitMetric("gopush_cluster_links_up", 1)
	return resume
}

func (f *failover) awaitMetric(name string, want int) {
	f.t.Helper()
	testkit.Eventually(f.t, fmt.Sprint(name, " is ", want), func() bool { return f.entry.MetricValue(name) == float64(want) })
}

// post sends a request to the entry node, and returns an error if any part of it has failed.
func (f *failover) post(ctx context.Context, path, body string, header ...string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, f.entry.AdminURL(path), strings.NewReader(body))
	if err != nil {
		return err
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK || strings.Contains(string(text), `"error"`) {
		return fmt.Errorf("%s: %s", response.Status, text)
	}
	return err
}

// pushPaths returns a function for each way of pushing the message 1 to a key. None of them
// retries.
func (f *failover) pushPaths() map[string]func(ctx context.Context, key string) error {
	return map[string]func(context.Context, string) error{
		"HTTP": func(ctx context.Context, key string) error { return f.post(ctx, "/v1/push/"+key, "1") },
		"batch": func(ctx context.Context, key string) error {
			return f.post(ctx, "/v1/push", `{"messages":[{"key":"`+key+`","payload":1}]}`, "Content-Type", "application/json")
		},
		"server API": func(ctx context.Context, key string) error {
			return f.post(ctx, "/api/publish", `{"channel":"`+key+`","data":1,"version":1}`, "Content-Type", "application/json")
		},
		"PUBLISH": func(ctx context.Context, key string) error { return f.askRedis(ctx, "PUBLISH", key, "1") },
		"XADD":    func(ctx context.Context, key string) error { return f.askRedis(ctx, "XADD", key, "*", "n", "1") },
		"Centrifuge": func(ctx context.Context, key string) error {
			conn, err := f.publishAsClient(ctx, key)
			if err != nil {
				return err
			}
			defer conn.CloseNow()
			return awaitPublishReply(ctx, conn, 2)
		},
	}
}

func (f *failover) askRedis(ctx context.Context, args ...string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", f.entry.Admin[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := io.WriteString(conn, testkit.EncodeCommand(args...)); err != nil {
		return err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	if strings.HasPrefix(line, "-") {
		return errors.New(line)
	}
	return err
}

// publishAsClient connects a Centrifuge client, and publishes to the keys with the IDs 2, 3 and so
// on.
func (f *failover) publishAsClient(ctx context.Context, keys ...string) (*websocket.Conn, error) {
	conn, _, err := websocket.Dial(ctx, "ws://"+f.entry.Public[0]+"/connection/websocket", nil)
	if err != nil {
		return nil, err
	}
	commands := []byte(`{"id":1,"connect":{}}`)
	for i, key := range keys {
		commands = fmt.Appendf(commands, "\n"+`{"id":%d,"publish":{"channel":%q,"data":1}}`, 2+i, key)
	}
	return conn, conn.Write(ctx, websocket.MessageText, commands)
}

func awaitPublishReply(ctx context.Context, conn *websocket.Conn, id int) error {
	for {
		switch _, frame, err := conn.Read(ctx); {
		case err != nil:
			return err
		case strings.Contains(string(frame), `"error"`):
			return errors.New(string(frame))
		case strings.Contains(string(frame), fmt.Sprintf(`{"id":%d,"publish":`, id)):
			return nil
		}
	}
}

// pushOnAllPaths starts a push to another key of the victim on each path. The returned function
// checks that all of them succeed, and that the stored ones reach the subscribers.
func (f *failover) pushOnAllPaths() (check func()) {
	var pushing sync.WaitGroup
	keys := map[string]string{} // by the name of the path
	ctx := testkit.TimeoutContext(f.t)
	for name, push := range f.pushPaths() {
		key := f.takeKey()
		keys[name] = key
		pushing.Go(func() {
			if err := push(ctx, key); err != nil {
				f.t.Errorf("%s: %v", name, err)
			}
		})
	}
	f.t.Cleanup(pushing.Wait)
	if db := f.Postgres; db != nil {
		keys["outbox"] = f.takeKey()
		db.WaitFor("SELECT to_regclass('" + db.Schema + ".outbox') IS NOT NULL")
		db.Exec(fmt.Sprintf("SELECT %s.push('%s', '1')", db.Schema, keys["outbox"]))
	}
	return func() {
		pushing.Wait()
		if f.t.Failed() {
			return
		}
		// Clients can miss an unstored message that is pushed just after its key has moved.
		delete(keys, "PUBLISH")
		for name, key := range keys {
			f.t.Log("waiting for the message of the path", name)
			f.subscribers[key].Next()
		}
	}
}

func TestKilledNodeCostsNoPush(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		f := startFailover(t, cfg, endlessSession)
		f.victim.Kill()
		f.awaitMetric("gopush_cluster_links_up", 1) // A push that is sent before that has an unknown outcome.
		f.pushOnAllPaths()()
		f.awaitMetric("gopush_cluster_takeovers_total", 1)

		// The takeover is only a guess, so a ban still waits for the node's lease.
		if r := testkit.DoHTTP(t, "DELETE", f.entry.AdminURL("/v1/users/ann/tokens"), ""); !strings.Contains(r.Body, `"missing":["`+f.victim.Name+`"]`) {
			t.Errorf("a ban answers %d %s, want %s to be missing", r.Status, r.Body, f.victim.Name)
		}

		f.victim.Start()
		f.AwaitRing(f.Members...)
		f.entry.ExpectDelivery(f.takeKey())
	})
}

func TestFrozenNodeCostsNoPush(t *testing.T) {
	testkit.ForEachSharedStore(t, func(t *testing.T, cfg testkit.ClusterConfig) {
		f := startFailover(t, cfg, "6s")
		f.freeze()
		f.pushOnAllPaths()()
	})
}

func TestPushesWaitForFrozenNode(t *testing.T) {
	t.Parallel()
	f := startFailover(t, testkit.ClusterConfig{}, endlessSession)
	resume := f.freeze()
	const waiting = "gopush_cluster_waiting_pushes"
	paths, dropped := f.pushPaths(), f.takeKey()
	for name, push := range paths {
		ctx, leave := context.WithCancel(t.Context())
		result := make(chan error, 1)
		go func() { result <- push(ctx, dropped) }()
		f.awaitMetric(waiting, 1)
		leave()
		if <-result == nil {
			t.Errorf("%s: a push to a frozen node has succeeded", name)
		}
		f.awaitMetric(waiting, 0)
	}

	// A waiting push delays neither a later push of its connection, nor its answer if answers have
	// IDs.
	check, key, other := f.pushOnAllPaths(), f.takeKey(), f.roomsOf(f.entry, 1)[0]
	subscriber, pipeline := f.entry.Subscribe(other), testkit.Dial(t, f.entry.Admin[0])
	pipeline.Send(testkit.EncodeCommand("PUBLISH", key, "1") + testkit.EncodeCommand("PUBLISH", other, "1"))
	subscriber.Next()
	ctx := testkit.TimeoutContext(t)
	client, err := f.publishAsClient(ctx, key, other)
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseNow()
	if err := awaitPublishReply(ctx, client, 3); err != nil {
		t.Fatal(err)
	}
	f.awaitMetric(waiting, len(paths)+2)

	resume()
	check()
	pipeline.ExpectMatch(`^:\d\r\n:1\r\n$`, 2)
	if err := awaitPublishReply(ctx, client, 2); err != nil {
		t.Error(err)
	}
	if stored := f.entry.StoredMessages(dropped); len(stored) > 0 {
		t.Errorf("pushes were stored after their callers had left: %v", stored)
	}
}
