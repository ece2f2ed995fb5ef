package test

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
	"gopush/internal/testkit/server"
)

// The node works with a Redis and a Sentinel that both require client certificates, where the
// Sentinel has its own user. The node has only the rights in packaging/redis-user.conf.
func TestRedisWithClientCertificates(t *testing.T) {
	t.Parallel()
	ca := NewAuthority(t, "redis")
	cert, key := ca.Sign("server", time.Hour)
	clientCert, clientKey := ca.Sign("gopush", time.Hour)
	secured := func(port string) []string {
		return []string{"tls-port " + port, "tls-cert-file " + cert, "tls-key-file " + key, "tls-ca-cert-file " + ca.File, "tls-auth-clients yes", "tls-replication yes"}
	}
	masterPort, sentinelPort := freePort(t), freePort(t)
	master := filepath.Join(t.TempDir(), "redis.conf")
	user, err := filepath.Abs("../packaging/redis-user.conf")
	if err != nil {
		t.Fatal(err)
	}
	WriteFile(t, master, []byte(strings.Join(append(secured(masterPort), "requirepass master-password", "include "+user), "\n")))
	srv := server.StartRedis(t, master)
	sentinel := filepath.Join(t.TempDir(), "sentinel.conf")
	WriteFile(t, sentinel, []byte(strings.Join(append(secured(sentinelPort),
		"sentinel monitor main 127.0.0.1 "+masterPort+" 1", "sentinel auth-pass main master-password",
		"user default off", "user finder on >sentinel-password allchannels "+sentinelRights), "\n")))
	server.StartRedis(t, sentinel, "--sentinel")

	n := StartNode(t, "--store", "redis", "--redis.address", "127.0.0.1:"+sentinelPort, "--redis.sentinel-master", "main",
		"--redis.tls", "--redis.tls-ca", ca.File, "--redis.tls-cert", clientCert, "--redis.tls-key", clientKey,
		"--redis.username", "gopush", "--redis.password", "CHANGE-THIS-PASSWORD",
		"--redis.sentinel-username", "finder", "--redis.sentinel-password", "sentinel-password")
	n.ExpectDelivery("k")
	if output := n.Stderr.String(); strings.Contains(output, "level=ERROR") || strings.Contains(output, "redis refuses commands") {
		t.Errorf("the node said:\n%s", output)
	}
	operator := Dial(t, srv.Addr)
	operator.Send(EncodeCommand("AUTH", "master-password") + EncodeCommand("ACL", "LOG"))
	operator.Expect("+OK\r\n*0\r\n") // An empty ACL log means that Redis denied nothing.
}

// sentinelRights are all that gopush needs at a Sentinel.
const sentinelRights = "-@all +ping +subscribe +sentinel|sentinels +sentinel|get-master-addr-by-name"

// ExpectDelivery pushes a stored message to key. It checks that both a live subscriber and one that
// resumes later receive it.
func (n *Node) ExpectDelivery(key string) {
	n.T.Helper()
	early := n.Subscribe(key)
	payload := "to " + key
	n.Push(key, payload, "?expire=60")
	for _, p := range []*RawConn{early, n.Subscribe(key, "", "1", "0")} {
		if got := p.ReadMessage(); !strings.Contains(got, payload) {
			n.T.Fatalf("a subscriber of %q got %s, want %s", key, got, payload)
		}
	}
}

func freePort(t *testing.T) string {
	t.Helper()
	_, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
	return port
}
