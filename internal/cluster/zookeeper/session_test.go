package zookeeper

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/cluster"
)

const sessionTimeout = 30 * time.Second

// newOfflineSession returns a session of the node n1 that has no client, and thus only its caches.
func newOfflineSession(t *testing.T) *session {
	t.Helper()
	r, err := New(Config{Node: cluster.Node{Name: "n1"}, Timeout: sessionTimeout, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	d := &dialer{timeout: r.timeout, health: r.health, servers: []string{"a", "b"}}
	return &session{r: r, dialer: d, dirs: map[string]*dir{}}
}

func TestOnlyAnUnexpectedDisconnectIsUnhealthy(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name                 string
		event                zk.Event
		isClosing, isHealthy bool
	}{
		{"a disconnect", zk.Event{Type: zk.EventSession, State: zk.StateDisconnected}, false, false},
		{"a disconnect at shutdown", zk.Event{Type: zk.EventSession, State: zk.StateDisconnected}, true, true},
		{"a connection", zk.Event{Type: zk.EventSession, State: zk.StateConnected}, false, true},
		{"a dropped watch", zk.Event{Type: zk.EventNotWatching, State: zk.StateDisconnected}, false, true},
	} {
		s := newOfflineSession(t)
		s.dialer.closed = row.isClosing
		s.handleEvent(zk.Event{Type: zk.EventSession, State: zk.StateHasSession})
		s.handleEvent(row.event)
		if err := s.r.Healthy(); (err == nil) != row.isHealthy {
			t.Errorf("after %s, Healthy() = %v, want healthy %t", row.name, err, row.isHealthy)
		}
	}
}

func TestDeniedPermissionNamesTheSetting(t *testing.T) {
	t.Parallel()
	for failure, want := range map[error]bool{zk.ErrNoAuth: true, zk.ErrAuthFailed: true, zk.ErrConnectionClosed: false} {
		s := newOfflineSession(t)
		s.handleError(failure)
		if err := s.r.Healthy(); strings.Contains(fmt.Sprint(err), "cluster.registry_username") != want {
			t.Errorf("after %q, Healthy() = %v, want the setting in it: %t", failure, err, want)
		}
	}
}

func TestOnlyCachesOfOtherRemovedNodesAreDropped(t *testing.T) {
	t.Parallel()
	s := newOfflineSession(t)
	root := s.dir(s.r.root)
	root.children = []string{"running"}
	kept := []string{root.path, s.r.node.dir, root.path + "/running", s.r.message.dir}
	for _, path := range kept {
		s.dir(path)
	}
	s.dir(root.path + "/removed")

	s.dropRemovedNodes(root)
	if got := slices.Sorted(maps.Keys(s.dirs)); !slices.Equal(got, kept) {
		t.Errorf("the caches are %q, want %q", got, kept)
	}
}

func TestRecreatedZnodeForgetsTheContentOfItsChildren(t *testing.T) {
	t.Parallel()
	d := dir{czxid: 1, data: map[string]entry{"0000000000": {id: "former"}}}
	d.setChildren([]string{"0000000000"}, &zk.Stat{Czxid: 2})
	if len(d.data) > 0 {
		t.Errorf("the cache still has %v", d.data)
	}
}

func TestOnlyValidMessageProcessesOfGopushClusterAreListed(t *testing.T) {
	t.Parallel()
	s := newOfflineSession(t)
	*s.dir(s.r.message.dir) = dir{watched: true, children: []string{"1", "2", "3"}, data: map[string]entry{
		"1": {rpc: []string{"invalid:1"}, invalid: true}, "2": {rpc: []string{"gopush:1"}, id: "an ID"}, "3": {rpc: []string{"legacy:1"}},
	}}
	if err := s.readMessageProcesses(); err != nil {
		t.Fatal(err)
	}
	if got, want := s.r.MessageProcesses(), []string{"legacy:1"}; !slices.Equal(got, want) {
		t.Errorf("MessageProcesses() = %q, want %q", got, want)
	}
}
