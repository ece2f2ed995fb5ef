package zookeeper_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
	"gopush/internal/cluster/registrytest"
	"gopush/internal/cluster/zookeeper"
	"gopush/internal/testkit/server"
)

// joinAs runs a node's registry with the given credentials. It calls Join with the given timeout,
// and returns the registry and the result of Join.
func joinAs(t *testing.T, addr, name string, access registry.Access, wait time.Duration) (*zookeeper.Registry, error) {
	t.Helper()
	r := newRegistryAs(t, addr, name, access)
	return r, registrytest.RunAndJoin(t, r, wait)
}

// newRegistryAs returns the registry of a node that logs in with the given credentials.
func newRegistryAs(t *testing.T, addr, name string, access registry.Access) *zookeeper.Registry {
	t.Helper()
	r, err := zookeeper.New(zookeeper.Config{
		Servers: []string{addr}, Timeout: registrytest.LongTimeout, Access: access, Log: registrytest.Logger(t),
		Node: cluster.Node{Name: name, Weight: 1, Admin: []string{"127.0.0.1:6970"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

const testTimeout = 30 * time.Second

// With a configured user, that user owns the znodes. Anonymous clients, such as web processes of
// gopush-cluster, can read them but not change the registration. A node with a wrong password
// cannot register, and reports why.
func TestZnodesBelongToConfiguredUser(t *testing.T) {
	t.Parallel()
	srv := server.StartZooKeeper(t)
	access := registry.Access{Username: "gopush", Password: "its-password"}
	if _, err := joinAs(t, srv.Addr, "n1", access, testTimeout); err != nil {
		t.Fatal(err)
	}
	anonymous, _, err := zk.Connect([]string{srv.Addr}, testTimeout, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	defer anonymous.Close()
	const dir = "/gopush-cluster-comet/n1"
	children, _, err := anonymous.Children(dir)
	if err != nil || len(children) != 1 {
		t.Fatalf("an anonymous client reads the children %v, %v, want one", children, err)
	}
	if _, _, err := anonymous.Get(dir + "/" + children[0]); err != nil {
		t.Errorf("an anonymous client reads a process: %v", err)
	}
	for what, err := range map[string]error{
		"create": errOf(anonymous.Create(dir+"/9999999999", []byte("{}"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll))), "delete": anonymous.Delete(dir+"/"+children[0], -1),
		"set": errOf(anonymous.Set(dir+"/"+children[0], []byte("{}"), -1)), "open": errOf(anonymous.SetACL(dir, zk.WorldACL(zk.PermAll), -1)),
		"create a node": errOf(anonymous.Create("/gopush-cluster-comet/n9", nil, 0, zk.WorldACL(zk.PermAll))),
	} {
		if err != zk.ErrNoAuth {
			t.Errorf("an anonymous client may %s: %v, want %v", what, err, zk.ErrNoAuth)
		}
	}
	// With a wrong password, the registry is unhealthy only while it tries to register, so call
	// Healthy while Join is still running.
	denied := startWith(t, newRegistryAs(t, srv.Addr, "n2", registry.Access{Username: "gopush", Password: "another-password"}))
	joining, cancel := context.WithCancel(denied.ctx)
	joined := make(chan error, 1)
	go func() { joined <- denied.Join(joining) }()
	var health string
	for !strings.Contains(health, "cluster.registry_username") && denied.ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
		health = fmt.Sprint(denied.Healthy())
	}
	cancel()
	if err := <-joined; err == nil || !strings.Contains(health, "cluster.registry_username") || strings.Contains(health, "password") {
		t.Errorf("with another password: Join = %v, Healthy = %s, want errors that name the setting", err, health)
	}
	if _, err := joinAs(t, srv.Addr, "n3", access, testTimeout); err != nil {
		t.Errorf("another node of the user: %v", err)
	}
}

// The registry reaches ZooKeeper over TLS if it trusts the server's certificate and sends the
// required client certificate.
func TestTLS(t *testing.T) {
	t.Parallel()
	srv, ours, other := server.StartZooKeeper(t), registrytest.NewCertificate(t), registrytest.NewCertificate(t)
	addr := startTLSProxy(t, srv.Addr, &tls.Config{Certificates: []tls.Certificate{ours.Pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ours.Pool})
	for name, config := range map[string]*tls.Config{"no TLS": nil, "no certificate": {RootCAs: ours.Pool}, "another authority": {RootCAs: other.Pool, Certificates: []tls.Certificate{ours.Pair}}} {
		if r, err := joinAs(t, addr, "n1", registry.Access{TLS: config}, 2*time.Second); err == nil || r.Healthy() == nil {
			t.Errorf("with %s: joined with %v, healthy %v, want errors", name, err, r.Healthy())
		}
	}
	if _, err := joinAs(t, addr, "n1", registry.Access{TLS: &tls.Config{RootCAs: ours.Pool, Certificates: []tls.Certificate{ours.Pair}}}, testTimeout); err != nil {
		t.Error(err)
	}
}

// startTLSProxy starts a TLS proxy in front of the server at the given address, and returns the
// proxy's address.
func startTLSProxy(t *testing.T, to string, config *tls.Config) string {
	t.Helper()
	ln, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go forward(c, to)
		}
	}()
	return ln.Addr().String()
}

// forward copies data between c and the server at the given address, until either connection
// closes.
func forward(c net.Conn, to string) {
	defer c.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer server.Close()
	go func() {
		io.Copy(server, c)
		server.Close()
	}()
	io.Copy(c, server)
}

// errOf returns the error of a call with two results.
func errOf[T any](_ T, err error) error { return err }

// Web processes of gopush-cluster cannot log in. They must still be able to write to a node's
// znode, and to create the znode that they use as a lock, next to the directory of nodes.
func TestWebProcessesKeepRequiredPermissions(t *testing.T) {
	t.Parallel()
	srv := server.StartZooKeeper(t)
	r, err := zookeeper.New(zookeeper.Config{
		Servers: []string{srv.Addr}, Prefix: "/push/live", Timeout: registrytest.LongTimeout, Access: registry.Access{Username: "gopush", Password: "its-password"},
		Node: cluster.Node{Name: "n1", Weight: 1, Admin: []string{"127.0.0.1:6970"}}, Log: registrytest.Logger(t),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := registrytest.RunAndJoin(t, r, testTimeout); err != nil {
		t.Fatal(err)
	}
	web := newClient(t, srv.Addr)
	const lock, node = "/push/live/gopush-migrate-lock", "/push/live/gopush-cluster-comet/n1"
	for _, step := range []struct {
		what string
		err  error
	}{
		{"take the lock", errOf(web.Create(lock, []byte("1"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)))},
		{"write into a node", errOf(web.Set(node, []byte(`{"weight":1}`), -1))},
		{"release the lock", web.Delete(lock, -1)},
	} {
		if step.err != nil {
			t.Errorf("a web process cannot %s: %v", step.what, step.err)
		}
	}
}
