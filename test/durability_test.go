package test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
)

// Every acknowledged message survives kill -9, once and in order. No message ID that a client has
// seen is used again, including the IDs of unstored messages.
func TestAcknowledgedMessagesSurviveKills(t *testing.T) {
	t.Parallel()
	flags := []string{"--max-stored-per-key", "100000"}
	l, n := newLedger("shared", "a", "b"), startNode(t, flags...)
	for range 4 {
		ended := l.watch(n, "shared")
		l.publish(n, 6, 150)
		<-ended
		n = startNodeIn(t, n.dir, flags...)
		l.check(t, n)
	}
	if err := n.stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	l.check(t, startNodeIn(t, n.dir, flags...))
}

// A node with 100,000 stored messages starts about as fast as an empty one, even after a crash. The
// test uses fewer messages under the race detector.
func TestStartupTimeIsIndependentOfStoreSize(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	n, empty := timedRestart(n)
	keys, each := 100, 1000
	if server.Race {
		keys = 40
	}
	for i := range keys {
		n.pushBatch(fmt.Sprint("key", i), each)
	}
	n, crashed := timedRestart(n)
	if err := n.stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	n, stopped := timedRestart(n)
	t.Logf("ready after %v with nothing stored; with %d messages after %v, killed before, and %v, stopped before", empty, keys*each, crashed, stopped)
	if most := 10*time.Second + 5*empty; max(crashed, stopped) > most {
		t.Errorf("a start takes %v after a crash and %v after a stop, want at most %v: an empty node takes %v", crashed, stopped, most, empty)
	}
	if a := doHTTP(t, "GET", n.opsURL("/readyz"), ""); a.status != http.StatusOK {
		t.Errorf("said that it is ready, and answers %d %s", a.status, a.body)
	}
	n.expectInfo("key0", each, 0)
}

// timedRestart kills the node if it is running, starts a new one on the same data, and returns it
// with its startup time.
func timedRestart(n *node) (*node, time.Duration) {
	n.t.Helper()
	n.kill()
	begin := time.Now()
	n = startNodeIn(n.t, n.dir)
	return n, time.Since(begin)
}

// expectInfo checks the numbers of stored messages and subscribers that the node reports for key.
func (n *node) expectInfo(key string, stored, subscribers int) {
	n.t.Helper()
	a := doHTTP(n.t, "GET", n.adminURL("/v1/keys/"+url.PathEscape(key)), "")
	var info struct {
		Key                 string
		Stored, Subscribers int
	}
	if err := json.Unmarshal([]byte(a.body), &info); err != nil || info.Key != key || info.Stored != stored || info.Subscribers != subscribers {
		n.t.Errorf("info of %s: %d %s, want %d stored and %d subscribers", key, a.status, a.body, stored, subscribers)
	}
}

// pushBatch stores count messages for key in one request.
func (n *node) pushBatch(key string, count int) {
	n.t.Helper()
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, `,{"key":%q,"payload":{"number":%d}}`, key, i)
	}
	a := doHTTP(n.t, "POST", n.adminURL("/v1/push"), `{"messages":[`+b.String()[1:]+`]}`)
	var answer struct {
		Results []struct{ Stored bool }
	}
	if err := json.Unmarshal([]byte(a.body), &answer); err != nil || a.status != http.StatusOK || len(answer.Results) != count {
		n.t.Fatalf("push %d messages to %s: %d %.300s", count, key, a.status, a.body)
	}
	for i, r := range answer.Results {
		if !r.Stored {
			n.t.Fatalf("message %d of %d to %s was not stored: %.300s", i, count, key, a.body)
		}
	}
}
