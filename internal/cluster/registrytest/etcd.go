package registrytest

import (
	"net/http"
	"os/exec"
	"testing"
	"time"

	"gopush/internal/testenv"
)

// StartEtcd starts a real etcd server and waits until it answers. The server grants leases of one
// second or longer.
func StartEtcd(t testing.TB) *Server {
	t.Helper()
	testenv.Program(t, "etcd")
	return launch(t, etcdServes, etcd)
}

// etcd is like shippedEtcd, but sets a shorter heartbeat interval and election timeout. The server
// does not sync to the disk, which other tests keep busy. It also hashes passwords cheaply, because
// the time for hashing counts towards the timeout of a request.
func etcd(addr, dir string) *exec.Cmd {
	cmd := shippedEtcd(addr, dir)
	cmd.Args = append(cmd.Args, "--heartbeat-interval", "50", "--election-timeout", "500", "--unsafe-no-fsync", "--bcrypt-cost", "4")
	return cmd
}

func shippedEtcd(addr, dir string) *exec.Cmd {
	const nobody = "http://127.0.0.1:0" // the server has no peers
	url := "http://" + addr
	return exec.Command("etcd", "--data-dir", dir, "--listen-client-urls", url, "--advertise-client-urls", url,
		"--listen-peer-urls", nobody, "--initial-advertise-peer-urls", nobody, "--initial-cluster", "default="+nobody,
		"--logger", "zap", "--log-outputs", "stderr", "--log-level", "error")
}

// etcdServes reports whether the server at addr has a leader.
func etcdServes(addr string) bool {
	client := http.Client{Timeout: 5 * time.Second}
	answer, err := client.Get("http://" + addr + "/health")
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}
