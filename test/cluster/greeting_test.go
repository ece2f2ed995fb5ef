package cluster

import (
	"os/exec"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
)

func TestNodeThatCannotJoinDoesNotClaimToBeReady(t *testing.T) {
	t.Parallel()
	redis := server.StartRedis(t)
	serve := exec.Command(testkit.BinaryPath(), "serve", "--node", "n1", "--data", t.TempDir(),
		"--public", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--ops", "127.0.0.1:0",
		"--store", "redis", "--redis.address", redis.Addr, "--redis.allow-loss",
		"--cluster.registry", "etcd://"+testenv.FreeAddress(t), "--cluster.secret", "the secret of this test's cluster")
	testkit.SetProcessGroup(serve)
	testkit.StartProcess(t, serve).AwaitSubstring("gopush is waiting to join")
}
