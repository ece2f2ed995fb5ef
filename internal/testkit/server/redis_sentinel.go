package server

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// SentinelMaster is the name under which the Sentinels monitor the master.
const SentinelMaster = "gopush"

// StartSentinels starts n Sentinels that promote a replica when master is unreachable for one
// second. It waits until they have discovered each other and the given number of replicas.
func StartSentinels(t testing.TB, master *Server, n, replicas int) (sentinels []*Server) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.Addr)
	for range n {
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		text := fmt.Sprintf("sentinel monitor %[1]s %s %s %d\nsentinel down-after-milliseconds %[1]s 1000\nsentinel failover-timeout %[1]s 5000\n",
			SentinelMaster, host, port, n/2+1)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := StartRedis(t, file, "--sentinel")
		// A Sentinel that has stalled for two seconds enters TILT mode, in which it performs no
		// failover. By default, that mode lasts for 30 seconds, which is longer than tests wait.
		s.mustCall("SENTINEL DEBUG TILT-PERIOD 1000")
		sentinels = append(sentinels, s)
	}
	for _, s := range sentinels {
		s.waitUntil("knows the other servers", func() bool {
			return s.call("SENTINEL CKQUORUM %s", SentinelMaster).isOK() &&
				s.call("SENTINEL SENTINELS %s", SentinelMaster).number() == n-1 &&
				s.call("SENTINEL REPLICAS %s", SentinelMaster).number() == replicas
		})
	}
	return sentinels
}
