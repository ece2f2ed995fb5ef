package zookeeper_test

import (
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/cluster"
	"gopush/internal/testkit/server"
)

// wantChildren waits until the znode at the given path has the given number of children, and
// returns their names.
func wantChildren(t *testing.T, conn *zk.Conn, path string, count int) []string {
	t.Helper()
	deadline := time.After(time.Minute)
	for {
		children, _, changed, err := conn.ChildrenW(path)
		if err != nil {
			t.Fatal(err)
		}
		if len(children) == count {
			return children
		}
		select {
		case <-changed:
		case <-deadline:
			t.Fatalf("children of %s are %q, want %d", path, children, count)
		}
	}
}

// A standby process is not registered for MessageRPC until it serves, because it owns no keys and
// cannot store messages.
func TestStandbyIsNotRegisteredForMessageRPC(t *testing.T) {
	t.Parallel()
	srv := server.StartZooKeeper(t)
	conn := newClient(t, srv.Addr)
	const messages = "/gopush-cluster-message"
	first := start(t, srv.Addr, "", cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}})
	second := start(t, srv.Addr, "", cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.2:6970"}})
	registered := make(chan error, 2)
	for _, p := range []*process{first, second} {
		if err := p.Join(p.ctx); err != nil {
			t.Fatal(err)
		}
		go func() { registered <- p.RegisterMessage(p.ctx, []string{"10.0.0.0:1"}, 1) }()
		if p == first {
			if err := <-registered; err != nil {
				t.Fatal(err)
			}
		}
	}
	watcher := start(t, srv.Addr, "", cluster.Node{Name: "n2", Weight: 1, Admin: []string{"10.0.0.3:6970"}})
	if err := watcher.Join(watcher.ctx); err != nil {
		t.Fatal(err)
	}
	second.wantReport(t, cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}}, cluster.Node{Name: "n2", Weight: 1, Admin: []string{"10.0.0.3:6970"}})
	before := wantChildren(t, conn, messages, 1)
	if err := first.Leave(first.ctx); err != nil {
		t.Fatal(err)
	}
	if err := <-registered; err != nil {
		t.Fatalf("RegisterMessage of the process that stood by = %v", err)
	}
	if after := wantChildren(t, conn, messages, 1); after[0] == before[0] {
		t.Errorf("the message process is %q still, want another one", after)
	}
}

// MessageProcesses returns the message processes of gopush-cluster, but not gopush's own.
func TestMessageProcessesOmitsGopush(t *testing.T) {
	t.Parallel()
	srv := server.StartZooKeeper(t)
	conn := newClient(t, srv.Addr)
	child := create(t, conn, "/gopush-cluster-message/", `{"rpc":["tcp@10.0.0.9:8070"],"weight":5000}`, zk.FlagEphemeral|zk.FlagSequence)
	p := start(t, srv.Addr, "", cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}})
	if err := p.Join(p.ctx); err != nil {
		t.Fatal(err)
	}
	if err := p.RegisterMessage(p.ctx, []string{"10.0.0.1:6970"}, 1); err != nil {
		t.Fatal(err)
	}
	if got := p.MessageProcesses(); len(got) != 1 || got[0] != "10.0.0.9:8070" {
		t.Errorf("MessageProcesses() = %q, want that of gopush-cluster alone", got)
	}
	if err := conn.Delete(child, -1); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(time.Minute); len(p.MessageProcesses()) > 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("MessageProcesses() = %q, want none: the process has left", p.MessageProcesses())
		}
	}
}

// A node's znode is never visible without a process, not even while the process joins or leaves.
func TestNodeZnodeIsNeverEmpty(t *testing.T) {
	t.Parallel()
	srv := server.StartZooKeeper(t)
	conn := newClient(t, srv.Addr)
	create(t, conn, "/gopush-cluster-comet/", "", zk.FlagEphemeral|zk.FlagSequence)
	p := start(t, srv.Addr, "", cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}})
	ended := make(chan error, 1)
	go func() {
		// nothing reads p.reports here, so all reports of the rounds must fit into its buffer
		for range 30 {
			if err := p.Join(p.ctx); err != nil {
				ended <- err
				return
			}
			if err := p.Leave(p.ctx); err != nil {
				ended <- err
				return
			}
		}
		ended <- nil
	}()
	for {
		children, _, err := conn.Children("/gopush-cluster-comet/n1")
		if err == nil && len(children) == 0 {
			t.Fatal("there is a node without a process")
		}
		select {
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
			return
		default:
		}
	}
}

// The znode of a killed node is removed quickly, because web processes of gopush-cluster send
// clients to it until then.
func TestZnodeOfKilledNodeIsRemoved(t *testing.T) {
	t.Parallel()
	srv := server.StartZooKeeper(t)
	conn, dying := newClient(t, srv.Addr), newClient(t, srv.Addr)
	create(t, dying, "/gopush-cluster-comet/dead/", `{"rpc":["10.0.0.2:6970"],"weight":1}`, zk.FlagEphemeral|zk.FlagSequence)
	p := start(t, srv.Addr, "", cluster.Node{Name: "n1", Weight: 1, Admin: []string{"10.0.0.1:6970"}})
	p.wantReport(t, cluster.Node{Name: "dead", Weight: 1, Admin: []string{"10.0.0.2:6970"}, Legacy: true})
	dying.Close() // ends the session, which removes the process's ephemeral znode
	started := time.Now()
	wantRemoved(t, conn, "/gopush-cluster-comet/dead")
	if took := time.Since(started); took > 15*time.Second {
		t.Errorf("the node was removed after %v, want some seconds", took)
	}
}
