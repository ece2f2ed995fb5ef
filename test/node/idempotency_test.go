package node

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"gopush/client"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// idempotentRequests returns a request builder for each push API that supports idempotency keys.
func idempotentRequests() map[string]func(key, payload, name string) string {
	post := func(target, body, header string) string {
		return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n%s\r\n%s", target, len(body), header, body)
	}
	named := func(name string) string { return "Idempotency-Key: " + name + "\r\n" }
	return map[string]func(key, payload, name string) string{
		"v1": func(key, payload, name string) string { return post("/v1/push/"+key, payload, named(name)) },
		"v1, net/http": func(key, payload, name string) string {
			return post("/v1/push/"+key, payload, named(name)+"Content-Encoding: identity\r\n")
		},
		"batch": func(key, payload, name string) string {
			return post("/v1/push", fmt.Sprintf(`{"messages":[{"key":%q,"payload":%s,"idempotency_key":%q}]}`, key, payload, name), "")
		},
		"batch with a header": func(key, payload, name string) string {
			return post("/v1/push", fmt.Sprintf(`{"messages":[{"key":%q,"payload":%s}]}`, key, payload), named(name))
		},
		"legacy": func(key, payload, name string) string {
			return post("/1/admin/push/private?expire=600&key="+key, payload, named(name))
		},
		"legacy, many": func(key, payload, name string) string {
			return post("/1/admin/push/mprivate?expire=600", fmt.Sprintf(`{"m":%q,"k":%q}`, payload, key), named(name))
		},
		"XADD IDMP": func(key, payload, name string) string {
			return testkit.EncodeCommand("XADD", key, "IDMP", "backend 1", name, "*", "msg", payload)
		},
		"XADD IDMPAUTO": func(key, payload, name string) string {
			return testkit.EncodeCommand("XADD", key, "IDMPAUTO", "backend 1", "*", "msg", payload)
		},
	}
}

// requestOnce sends a request on a new connection and returns the response. It returns an error if
// the connection breaks or the push is rejected.
func requestOnce(addr, request string) (string, error) {
	c, err := net.DialTimeout("tcp", addr, testkit.WaitTimeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(testkit.WaitTimeout / 2))
	if _, err := io.WriteString(c, request); err != nil {
		return "", err
	}
	in := bufio.NewReader(c)
	if strings.HasPrefix(request, "*") {
		head, err := in.ReadString('\n')
		if err != nil || !strings.HasPrefix(head, "$") {
			return "", fmt.Errorf("answered %q, %v", head, err)
		}
		id, err := in.ReadString('\n')
		return strings.TrimSpace(id), err
	}
	resp, err := http.ReadResponse(in, nil)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK || strings.Contains(string(body), `"error"`) || strings.Contains(string(body), `"ret":6`) || strings.Contains(string(body), `"fk"`) {
		return "", fmt.Errorf("answered %d %s, %v", resp.StatusCode, body, err)
	}
	return string(body), nil
}

// A node stores a push and is killed before the backend reads the response. Retries of the push
// must be recognized as duplicates.
func TestRetryAfterKillIsDuplicate(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t)
	apis := idempotentRequests()
	keys := map[string]string{}
	for name, request := range apis {
		key := fmt.Sprint("key-", len(keys))
		keys[name] = key
		testkit.Dial(t, n.Admin[0]).Send(request(key, `"once"`, "a b"))
	}
	testkit.Eventually(t, "all of them are stored", func() bool {
		for _, key := range keys {
			if len(n.StoredMessages(key)) == 0 {
				return false
			}
		}
		return true
	})
	n = n.Restart()
	for name, request := range apis {
		key := keys[name]
		first := n.StoredMessages(key)
		answer, err := requestOnce(n.Admin[0], request(key, `"once"`, "a b"))
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if strings.Contains(name, "v1") || strings.Contains(name, "batch") {
			if !strings.Contains(answer, `"duplicate":true`) {
				t.Errorf("%s: the repeated push is answered %s", name, answer)
			}
		}
		if got := n.StoredMessages(key); len(got) != 1 || got[0] != first[0] {
			t.Errorf("%s: stored are %v after %v", name, got, first)
		}
		if _, err := requestOnce(n.Admin[0], request(key, `"other"`, "other")); err != nil || len(n.StoredMessages(key)) != 2 {
			t.Errorf("%s: another push: %v; stored are %v", name, err, n.StoredMessages(key))
		}
	}
	if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k?expire=0"), "x", "Idempotency-Key", "a"); a.Status != http.StatusBadRequest || !strings.Contains(a.Body, "bad_idempotency_key") {
		t.Errorf("an unstored push with an idempotency key is answered %d %s", a.Status, a.Body)
	}
}

// retryingPushers is a group of pushers for one key. There is one pusher for each API of
// idempotentRequests, and two pushers use the package gopush/client. Each pusher retries a push
// until it is acknowledged, and only then sends the next push.
type retryingPushers struct {
	t       *testing.T
	key     string
	stopped chan struct{}
	done    sync.WaitGroup

	mu     sync.Mutex
	pushed map[string]int // acknowledged pushes, by pusher name
}

// startRetryingPushers starts the pushers. Each attempt goes to the next address in admins.
func startRetryingPushers(t *testing.T, key string, admins ...string) *retryingPushers {
	r := &retryingPushers{t: t, key: key, stopped: make(chan struct{}), pushed: map[string]int{}}
	for name, request := range idempotentRequests() {
		tries := 0
		r.start(name, func(i int) {
			retryUntilAcknowledged(t, name, func() error {
				tries++
				_, err := requestOnce(admins[tries%len(admins)], request(key, fmt.Sprintf(`"%s %d"`, name, i), fmt.Sprint(name, i)))
				return err
			})
		})
	}
	p, err := client.NewPublisher(client.PublisherConfig{
		Addr: "http://" + strings.Join(admins, ",http://"), RetryFor: testkit.WaitTimeout, TryTimeout: 5 * time.Second,
		Backoff: func(int) time.Duration { return 20 * time.Millisecond },
	})
	if err != nil {
		t.Fatal(err)
	}
	payload := func(name string, i int) []byte { return fmt.Appendf(nil, `"%s %d"`, name, i) }
	r.start("SDK", func(i int) {
		if _, err := p.Push(context.Background(), key, payload("SDK", i)); err != nil {
			t.Errorf("push by SDK: %v", err)
		}
	})
	// This pusher sends batches of three messages, each with its own sequence of numbers.
	r.start("SDK, three", func(i int) {
		var pushes []client.Push
		for n := range 3 {
			pushes = append(pushes, client.Push{Key: key, Payload: payload(fmt.Sprint("SDK, three: ", n), i)})
		}
		if _, err := p.PushAll(context.Background(), pushes); err != nil {
			t.Errorf("push of three by SDK: %v", err)
		}
	})
	return r
}

// start starts a pusher that calls push with increasing numbers until stop is called.
func (r *retryingPushers) start(name string, push func(number int)) {
	r.done.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-r.stopped:
				return
			default:
			}
			push(i)
			r.mu.Lock()
			r.pushed[name] = i + 1
			r.mu.Unlock()
		}
	})
}

// awaitMore waits until each pusher has completed count more pushes.
func (r *retryingPushers) awaitMore(count int) {
	r.t.Helper()
	pusherCount := len(idempotentRequests()) + 2
	r.mu.Lock()
	goal := map[string]int{}
	for name, n := range r.pushed {
		goal[name] = n + count
	}
	r.mu.Unlock()
	testkit.Eventually(r.t, "all pushers make progress", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		for name, n := range r.pushed {
			if n < max(goal[name], count) {
				return false
			}
		}
		return len(r.pushed) == pusherCount
	})
}

// stop stops the pushers and returns how many messages of each sequence must be stored.
func (r *retryingPushers) stop() map[string]int {
	close(r.stopped)
	r.done.Wait()
	for n := range 3 {
		r.pushed[fmt.Sprint("SDK, three: ", n)] = r.pushed["SDK, three"]
	}
	delete(r.pushed, "SDK, three")
	return r.pushed
}

// Pushers retry unacknowledged pushes while the node is killed repeatedly. Each message must be
// stored once and in order.
func TestRetriedPushesAreStoredOnceAcrossKills(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	at := testkit.FreeAddresses(t)
	flags := []string{"--admin", at[1], "--max-stored-per-key", "100000"}
	n := testkit.StartNode(t, flags...)
	r := startRetryingPushers(t, "k", at[1])
	for range 4 {
		r.awaitMore(10)
		n = n.Restart(flags...)
	}
	r.awaitMore(1)
	expectStoredOnce(t, n, "k", r.stop())
}

// The owner of a key is killed, and pushers that got no response retry on other nodes. Each message
// must be stored once.
func TestRetriedPushesAreStoredOnceAcrossOwnerFailure(t *testing.T) {
	testkit.ForEachSharedStore(t, testRetriedPushesAreStoredOnceAcrossOwnerFailure)
}

func testRetriedPushesAreStoredOnceAcrossOwnerFailure(t *testing.T, cfg testkit.ClusterConfig) {
	// The owner's session must expire, but a stall must not expire the other sessions.
	cfg.Flags = []string{"--cluster.session-timeout", testkit.SessionTimeout.String()}
	c := testkit.NewCluster(t, cfg)
	owner, one, other := c.Members[0], c.Members[1], c.Members[2]
	key := c.KeyOf(owner)
	r := startRetryingPushers(t, key, owner.Addrs[1], one.Addrs[1], other.Addrs[1])
	r.awaitMore(5)
	v1 := idempotentRequests()["v1"]
	first, err := requestOnce(one.Addrs[1], v1(key, `"once 0"`, "once"))
	if err != nil {
		t.Fatal(err)
	}
	owner.Kill()
	var again string
	retryUntilAcknowledged(t, "the repeated push", func() (err error) {
		again, err = requestOnce(other.Addrs[1], v1(key, `"once 0"`, "once"))
		return err
	})
	var ids [2]struct {
		ID        string
		Duplicate bool
	}
	for i, body := range []string{first, again} {
		if err := json.Unmarshal([]byte(body), &ids[i]); err != nil {
			t.Fatal(err)
		}
	}
	if ids[0].Duplicate || !ids[1].Duplicate || ids[0].ID != ids[1].ID {
		t.Errorf("a push is answered %s, by the next owner %s", first, again)
	}
	r.awaitMore(5)
	want := r.stop()
	want["once"] = 1
	expectStoredOnce(t, other.Node, key, want)
}

// retryUntilAcknowledged repeats a push until it has no error.
func retryUntilAcknowledged(t *testing.T, what string, push func() error) {
	var err error
	for end := time.Now().Add(testkit.WaitTimeout); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		err = push()
		if err == nil {
			return
		}
	}
	t.Errorf("%s is not acknowledged within %v: %v", what, testkit.WaitTimeout, err)
}

// expectStoredOnce checks that each message is stored once, and that the messages of each pusher
// are in order.
func expectStoredOnce(t *testing.T, n *testkit.Node, key string, want map[string]int) {
	t.Helper()
	got := map[string]int{}
	for _, m := range n.StoredMessages(key) {
		text := strings.Trim(m.Payload, `"`)
		at, number := strings.LastIndexByte(text, ' '), 0
		if _, err := fmt.Sscanf(text[at+1:], "%d", &number); err != nil || number != got[text[:at]] {
			t.Errorf("%s is stored where number %d is due", m.Payload, got[text[:at]])
		}
		got[text[:at]] = number + 1
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("stored are (-want +got):\n%s", diff)
	}
}
