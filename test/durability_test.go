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
	l, n := NewLedger("shared", "a", "b"), StartNode(t, flags...)
	for range 4 {
		ended := l.Watch(n, "shared")
		l.Publish(n, 6, 150)
		<-ended
		n = StartNodeIn(t, n.Dir, flags...)
		l.Check(t, n)
	}
	if err := n.Stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	l.Check(t, StartNodeIn(t, n.Dir, flags...))
}

// A node with 100,000 stored messages starts about as fast as an empty one, even after a crash. The
// test uses fewer messages under the race detector.
func TestStartupTimeIsIndependentOfStoreSize(t *testing.T) {
	t.Parallel()
	n := StartNode(t)
	n, empty := timedRestart(n)
	keys, each := 100, 1000
	if server.Race {
		keys = 40
	}
	for i := range keys {
		n.PushBatch(fmt.Sprint("key", i), each)
	}
	n, crashed := timedRestart(n)
	if err := n.Stop(); err != nil {
		t.Errorf("ended with %v", err)
	}
	n, stopped := timedRestart(n)
	t.Logf("ready after %v with nothing stored; with %d messages after %v, killed before, and %v, stopped before", empty, keys*each, crashed, stopped)
	if most := 10*time.Second + 5*empty; max(crashed, stopped) > most {
		t.Errorf("a start takes %v after a crash and %v after a stop, want at most %v: an empty node takes %v", crashed, stopped, most, empty)
	}
	if a := DoHTTP(t, "GET", n.OpsURL("/readyz"), ""); a.Status != http.StatusOK {
		t.Errorf("said that it is ready, and answers %d %s", a.Status, a.Body)
	}
	n.ExpectInfo("key0", each, 0)
}

// timedRestart kills the node if it is running, starts a new one on the same data, and returns it
// with its startup time.
func timedRestart(n *Node) (*Node, time.Duration) {
	n.T.Helper()
	n.Kill()
	begin := time.Now()
	n = StartNodeIn(n.T, n.Dir)
	return n, time.Since(begin)
}

// ExpectInfo checks the numbers of stored messages and subscribers that the node reports for key.
func (n *Node) ExpectInfo(key string, stored, subscribers int) {
	n.T.Helper()
	a := DoHTTP(n.T, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)), "")
	var info struct {
		Key                 string
		Stored, Subscribers int
	}
	if err := json.Unmarshal([]byte(a.Body), &info); err != nil || info.Key != key || info.Stored != stored || info.Subscribers != subscribers {
		n.T.Errorf("info of %s: %d %s, want %d stored and %d subscribers", key, a.Status, a.Body, stored, subscribers)
	}
}

// PushBatch stores count messages for key in one request.
func (n *Node) PushBatch(key string, count int) {
	n.T.Helper()
	var b strings.Builder
	for i := range count {
		fmt.Fprintf(&b, `,{"key":%q,"payload":{"number":%d}}`, key, i)
	}
	a := DoHTTP(n.T, "POST", n.AdminURL("/v1/push"), `{"messages":[`+b.String()[1:]+`]}`)
	var answer struct {
		Results []struct{ Stored bool }
	}
	if err := json.Unmarshal([]byte(a.Body), &answer); err != nil || a.Status != http.StatusOK || len(answer.Results) != count {
		n.T.Fatalf("push %d messages to %s: %d %.300s", count, key, a.Status, a.Body)
	}
	for i, r := range answer.Results {
		if !r.Stored {
			n.T.Fatalf("message %d of %d to %s was not stored: %.300s", i, count, key, a.Body)
		}
	}
}
