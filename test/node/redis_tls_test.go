package node

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

// The node works with a Redis and a Sentinel that both require client certificates, where the
// Sentinel has its own user. The node has only the rights in packaging/redis-user.conf.
func TestRedisWithClientCertificates(t *testing.T) {
	t.Parallel()
	ca := testkit.NewAuthority(t, "redis")
	cert, key := ca.Sign("server", time.Hour)
	clientCert, clientKey := ca.Sign("gopush", time.Hour)
	secured := func(port string) []string {
		return []string{"tls-port " + port, "tls-cert-file " + cert, "tls-key-file " + key, "tls-ca-cert-file " + ca.File, "tls-auth-clients yes", "tls-replication yes"}
	}
	masterPort, sentinelPort := freePort(t), freePort(t)
	master := filepath.Join(t.TempDir(), "redis.conf")
	user, err := filepath.Abs("../../packaging/redis-user.conf")
	if err != nil {
		t.Fatal(err)
	}
	testkit.WriteFile(t, master, []byte(strings.Join(append(secured(masterPort), "requirepass master-password", "include "+user), "\n")))
	srv := server.StartRedis(t, master)
	sentinel := filepath.Join(t.TempDir(), "sentinel.conf")
	testkit.WriteFile(t, sentinel, []byte(strings.Join(append(secured(sentinelPort),
		"sentinel monitor main 127.0.0.1 "+masterPort+" 1", "sentinel auth-pass main master-password",
		"user default off", "user finder on >sentinel-password allchannels "+sentinelRights), "\n")))
	server.StartRedis(t, sentinel, "--sentinel")

	n := testkit.StartNode(t, "--store", "redis", "--redis.address", "127.0.0.1:"+sentinelPort, "--redis.sentinel-master", "main", "--redis.wait-replicas", "0",
		"--redis.tls", "--redis.tls-ca", ca.File, "--redis.tls-cert", clientCert, "--redis.tls-key", clientKey,
		"--redis.username", "gopush", "--redis.password", "CHANGE-THIS-PASSWORD",
		"--redis.sentinel-username", "finder", "--redis.sentinel-password", "sentinel-password")
	n.ExpectDelivery("k")
	if output := n.Stderr.String(); strings.Contains(output, "level=ERROR") || strings.Contains(output, "redis restricts gopush") {
		t.Errorf("the node's log:\n%s", output)
	}
	operator := testkit.Dial(t, srv.Addr)
	operator.Send(testkit.EncodeCommand("AUTH", "master-password") + testkit.EncodeCommand("ACL", "LOG"))
	operator.Expect("+OK\r\n*0\r\n") // An empty ACL log means that Redis denied nothing.
}

// sentinelRights are the only ACL rights that gopush needs on a Redis Sentinel.
const sentinelRights = "-@all +ping +subscribe +sentinel|sentinels +sentinel|get-master-addr-by-name"

func freePort(t *testing.T) string {
	t.Helper()
	_, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
	return port
}
