package streams

import (
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestStreamStaysOpenWhenRedisAndTheOnlyNodeReboot(t *testing.T) {
	t.Parallel()
	current := testkit.BinaryPath()
	t.Run("same version", func(t *testing.T) { checkReboot(t, current, current) })
	t.Run("upgrade", func(t *testing.T) { checkReboot(t, server.Released(t), current) })
	t.Run("first format", func(t *testing.T) { checkReboot(t, server.Release(t, "0.7.0"), current) })
	t.Run("return", func(t *testing.T) { checkReboot(t, current, server.Released(t)) })
}

// checkReboot checks that the binary "to" accepts the checkpoint that "from" leaves when it stops.
func checkReboot(t *testing.T, from, to string) {
	t.Parallel()
	store := server.StartDurableRedis(t)
	flags := []string{"--store", "redis", "--redis.address", store.Addr}
	dir := t.TempDir()
	n := testkit.StartNodeWith(t, dir, []string{from}, flags...)
	s := create(t, n, "answer")
	s.append("1")
	if err := n.Terminate(); err != nil {
		t.Fatal(err)
	}
	store.Kill()
	store.MustRestart()
	s.n = testkit.StartNodeWith(t, dir, []string{to}, flags...)
	s.append("2")
}
