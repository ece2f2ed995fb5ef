package node

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/config"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
	"gopush/internal/testkit/testenv"
)

// runNode starts a node with the given flags. The node runs until the test ends or the returned
// function is called.
func runNode(t *testing.T, flags ...string) (n *Node, stop func()) {
	t.Helper()
	cfg, err := config.Load(append([]string{"--public=127.0.0.1:0", "--admin=127.0.0.1:0", "--ops=127.0.0.1:0", "--store-timeout=1m", "--first-packet-timeout=1m"}, flags...), nil)
	if err != nil {
		t.Fatal(err)
	}
	if n, err = (Program{}).Open(t.Context(), cfg, slog.New(slog.DiscardHandler), new(slog.LevelVar)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	stopped := false
	stop = func() {
		if stopped {
			return
		}
		stopped = true
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(stop)
	<-n.Ready()
	return n, stop
}

// testClient is a client of gopush-cluster's protocol over TCP.
type testClient struct {
	net.Conn
	t *testing.T
	*bufio.Reader
}

// subscribe connects a client that subscribes to key and resumes after the given message ID.
func (n *Node) subscribe(t *testing.T, key, after string) *testClient {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addrs().Public[0].String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	d := &testClient{conn, t, bufio.NewReader(conn)}
	d.send("sub", key, "60", "", "1", after)
	d.expect("+h")
	return d
}

func (d *testClient) send(words ...string) {
	d.t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	if _, err := io.WriteString(d, b.String()); err != nil {
		d.t.Fatal(err)
	}
}

func (d *testClient) expect(part string) {
	d.t.Helper()
	d.SetReadDeadline(time.Now().Add(time.Minute))
	for {
		line, err := d.ReadString('\n')
		if err != nil {
			d.t.Fatalf("a client waits for %q: %v", part, err)
		}
		if strings.Contains(line, part) {
			return
		}
	}
}

// push stores a message, and returns its ID.
func (n *Node) push(t *testing.T, key, payload string) int64 {
	t.Helper()
	result := n.keys.Publish(t.Context(), []message.Push{{Key: key, Payload: []byte(payload), Expire: time.Hour}})[0]
	if result.Err != nil {
		t.Fatal(result.Err)
	}
	return result.ID
}

// waitForRecords polls the records of key until ok returns true, and returns them.
func (n *Node) waitForRecords(t *testing.T, key, what string, ok func([]records.Record) bool) []records.Record {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		found, missing, err := n.admin.Records(t.Context(), key, 100)
		if err != nil || len(missing) > 0 {
			t.Fatalf("records of %s: %v, missing %q", key, err, missing)
		}
		if ok(found) {
			return found
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: records of %s are %+v", what, key, found)
		}
	}
}

// The record of a client is correct while it is connected, after it has left, and after the node
// was killed.
func TestConnectionIsRecorded(t *testing.T) {
	testenv.Linux(t, "the kernel's count of unacknowledged bytes")
	t.Parallel()
	data := t.TempDir()
	n, stop := runNode(t, "--data="+data)
	first := n.push(t, "a", "one")
	d := n.subscribe(t, "a", fmt.Sprint(first-1))
	d.expect("one")
	second := n.push(t, "a", "two")
	d.expect("two")
	address := d.LocalAddr().String()
	now := n.waitForRecords(t, "a", "two messages were acknowledged", func(all []records.Record) bool {
		return len(all) == 1 && all[0].Open && all[0].Sent == second && all[0].Unacknowledged == 0
	})[0]
	if now.Address.String() != address || now.Protocol != "tcp" || now.After != first-1 || !now.Ended.IsZero() {
		t.Errorf("an open connection from %s that resumed after %d is %+v", address, first-1, now)
	}

	// Copy the record files now, to get them as a kill of the node at this point would leave them.
	killed := t.TempDir()
	if err := os.CopyFS(filepath.Join(killed, "records"), os.DirFS(filepath.Join(data, "records"))); err != nil {
		t.Fatal(err)
	}
	d.Close()
	left := n.waitForRecords(t, "a", "a client has left", func(all []records.Record) bool { return len(all) == 1 && !all[0].Open })[0]
	if left.Ended.IsZero() || left.Reason != "peer_closed" || left.Sent != second || left.After != first-1 || left.Address != now.Address || !left.Began.Equal(now.Began) {
		t.Errorf("a connection that has ended is %+v, and was %+v", left, now)
	}
	stop()
	n, _ = runNode(t, "--data="+data)
	if got := n.waitForRecords(t, "a", "the node has started again", func(all []records.Record) bool { return len(all) == 1 })[0]; fmt.Sprint(got) != fmt.Sprint(left) {
		t.Errorf("after a restart a record is\n%+v, and was\n%+v", got, left)
	}
	n, _ = runNode(t, "--data="+killed)
	got := n.waitForRecords(t, "a", "the node was killed", func(all []records.Record) bool { return len(all) == 1 })[0]
	if got.Open || !got.Ended.IsZero() || got.KilledBefore.IsZero() || got.Address != now.Address || got.After != first-1 {
		t.Errorf("a connection of a node that was killed is %+v", got)
	}
}

// Clients of every protocol are recorded, each with all of its keys.
func TestEveryProtocolIsRecorded(t *testing.T) {
	t.Parallel()
	n, _ := runNode(t, "--data="+t.TempDir())
	public := n.Addrs().Public[0].String()
	ctx, cancel := context.WithCancel(t.Context())
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+public+"/v1/sub/a", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	// Connect to the admin listener, because public listeners do not allow PSUBSCRIBE.
	conn, err := net.Dial("tcp", n.Addrs().Admin[0].String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	redis := &testClient{conn, t, bufio.NewReader(conn)}
	redis.send("SUBSCRIBE", "a", "b")
	redis.expect(":2")
	redis.send("PSUBSCRIBE", "c*")
	redis.expect(":3")
	redis.send("UNSUBSCRIBE", "b")
	redis.expect(":2")

	// describe sorts the records, because their order is undefined if they begin in the same
	// millisecond.
	describe := func(all []records.Record) string {
		var each []string
		for _, r := range all {
			each = append(each, fmt.Sprint(r.Protocol, " ", r.Open, " ", r.Reason, " ", r.IsKeyUncertain, ", "))
		}
		slices.Sort(each)
		return strings.Join(each, "")
	}
	has := func(want string) func([]records.Record) bool {
		return func(all []records.Record) bool { return describe(all) == want }
	}
	n.waitForRecords(t, "a", "two clients are connected", has("redis true  false, stream true  false, "))
	n.waitForRecords(t, "b", "a client has unsubscribed", has("redis false unsubscribed false, redis true  true, "))
	cancel()
	conn.Close()
	n.waitForRecords(t, "a", "both have left", func(all []records.Record) bool {
		return len(all) == 2 && all[0].Reason != "" && all[1].Reason != "" && !all[0].Open && !all[1].Open
	})
}

// Repeated refusals of one client produce a single record.
func TestRepeatedRefusalsShareOneRecord(t *testing.T) {
	t.Parallel()
	n, _ := runNode(t, "--data="+t.TempDir(), "--auth=token")
	for range 3 {
		conn, err := net.Dial("tcp", n.Addrs().Public[0].String())
		if err != nil {
			t.Fatal(err)
		}
		d := &testClient{conn, t, bufio.NewReader(conn)}
		d.send("sub", "a", "60", "bad")
		_, _ = io.Copy(io.Discard, conn)
		conn.Close()
	}
	got := n.waitForRecords(t, "a", "a client was refused", func(all []records.Record) bool { return len(all) > 0 })
	if len(got) != 1 || got[0].Refused != 3 || got[0].Reason != "key_unknown" || got[0].Token == 0 {
		t.Errorf("three refusals are %+v", got)
	}
}

func TestRefusalNamesTheRuleOrTheNamespace(t *testing.T) {
	t.Parallel()
	n := openNode(t, "--store=memory", "--rules=chat:ruled=subscribe:nobody", `--namespace=[{"prefix":"chat:","subscribe":"users"}]`)
	for key, want := range map[string]string{"chat:ruled": records.NotAllowed, "chat:1": records.NamespaceRefused, "plain": records.NotAllowed} {
		if got := n.refusalReason(records.Refusal{Key: key, Protocol: "centrifuge", Err: auth.ErrNotAllowed}); got != want {
			t.Errorf("the reason for %s is %q, want %q", key, got, want)
		}
	}
}
