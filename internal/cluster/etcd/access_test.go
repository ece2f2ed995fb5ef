package etcd_test

import (
	"context"
	"crypto/tls"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"gopush/internal/cluster"
	"gopush/internal/cluster/etcd"
	"gopush/internal/cluster/registry"
	"gopush/internal/cluster/registrytest"
	"gopush/internal/testkit/server"
)

// joinAs runs a node's registry with the given credentials. It calls Join with the given timeout,
// and returns the registry and the result of Join.
func joinAs(t *testing.T, addr string, access registry.Access, wait time.Duration) (*etcd.Registry, error) {
	t.Helper()
	r, err := etcd.New(etcd.Config{
		Servers: []string{addr}, Timeout: timeout, Access: access, Log: registrytest.Logger(t),
		Node: cluster.Node{Name: "n1", Weight: 1, Admin: []string{"127.0.0.1:6970"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return r, registrytest.RunAndJoin(t, r, wait)
}

const testTimeout = 30 * time.Second

// nodeAccess holds the credentials of the user that startEtcdWithUsers creates for nodes.
var nodeAccess = registry.Access{Username: "gopush", Password: "its-password"}

// startEtcdWithUsers starts an etcd that requires a login.
func startEtcdWithUsers(t *testing.T) *server.Server {
	t.Helper()
	srv := server.StartEtcd(t)
	c, ctx := newClient(t, srv.Addr), t.Context()
	for _, err := range []error{
		errOf(c.UserAdd(ctx, "root", "root-password")), errOf(c.RoleAdd(ctx, "root")), errOf(c.UserGrantRole(ctx, "root", "root")),
		errOf(c.UserAdd(ctx, nodeAccess.Username, nodeAccess.Password)), errOf(c.RoleAdd(ctx, "nodes")), errOf(c.UserGrantRole(ctx, "gopush", "nodes")),
		errOf(c.RoleGrantPermission(ctx, "nodes", "/gopush/", clientv3.GetPrefixRangeEnd("/gopush/"), clientv3.PermissionType(clientv3.PermReadWrite))),
		errOf(c.AuthEnable(ctx)),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return srv
}

// The registry logs in to etcd, and logs in again when its token becomes invalid. With a wrong
// password, etcd counts as unreachable, and Healthy gives the reason.
func TestUserAndPassword(t *testing.T) {
	t.Parallel()
	srv := startEtcdWithUsers(t)
	for _, access := range []registry.Access{{}, {Username: "gopush", Password: "wrong"}} {
		r, err := joinAs(t, srv.Addr, access, timeout)
		if err == nil || r.Healthy() == nil || strings.Contains(r.Healthy().Error(), "wrong") {
			t.Errorf("as %q: joined with %v, healthy %v, want errors without the password", access.Username, err, r.Healthy())
		}
	}
	r, err := joinAs(t, srv.Addr, nodeAccess, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	srv.Kill() // a restart of etcd invalidates all login tokens
	srv.MustRestart()
	if err := r.Leave(testContext(t)); err != nil {
		t.Errorf("leaving after etcd was restarted: %v", err)
	}
}

// The registry logs in again after etcd was restored from a backup. Such an etcd does not reject
// the old token, but leaves all calls with that token unanswered.
func TestLogInAfterRestore(t *testing.T) {
	t.Parallel()
	srv, backup := startEtcdWithUsers(t), t.TempDir()
	srv.Kill()
	if err := os.CopyFS(backup, os.DirFS(srv.Dir)); err != nil {
		t.Fatal(err)
	}
	srv.MustRestart()

	// Each login adds an entry to etcd's log, so the registry's token is far ahead of the backup.
	c := newClient(t, srv.Addr)
	for range 100 {
		if _, err := c.Authenticate(testContext(t), nodeAccess.Username, nodeAccess.Password); err != nil {
			t.Fatal(err)
		}
	}
	r, err := joinAs(t, srv.Addr, nodeAccess, testTimeout)
	if err != nil {
		t.Fatal(err)
	}

	srv.Kill()
	srv.Wipe()
	if err := os.CopyFS(srv.Dir, os.DirFS(backup)); err != nil {
		t.Fatal(err)
	}
	srv.MustRestart()
	if err := r.Leave(testContext(t)); err != nil {
		t.Errorf("leaving after etcd was restored: %v", err)
	}
}

// The registry sends its client certificate to etcd and verifies the server's certificate.
func TestCertificates(t *testing.T) {
	t.Parallel()
	ours, other := registrytest.NewCertificate(t), registrytest.NewCertificate(t)
	srv := server.StartTLSEtcd(t, ours.File, ours.KeyFile)
	for name, config := range map[string]*tls.Config{
		"no TLS": nil, "no certificate": {RootCAs: ours.Pool}, "another authority": {RootCAs: other.Pool, Certificates: []tls.Certificate{ours.Pair}},
	} {
		if r, err := joinAs(t, srv.Addr, registry.Access{TLS: config}, timeout); err == nil || r.Healthy() == nil {
			t.Errorf("with %s: joined with %v, healthy %v, want errors", name, err, r.Healthy())
		}
	}
	if _, err := joinAs(t, srv.Addr, registry.Access{TLS: &tls.Config{RootCAs: ours.Pool, Certificates: []tls.Certificate{ours.Pair}}}, testTimeout); err != nil {
		t.Error(err)
	}
}

// errOf returns the error of a call with two results.
func errOf[T any](_ T, err error) error { return err }

func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}
