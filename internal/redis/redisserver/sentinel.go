package redisserver

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
)

// MasterName is the name under which the Sentinels monitor the master.
const MasterName = "gopush"

// StartSentinels starts n Sentinels that promote a replica when master is unreachable for one
// second. It waits until they have discovered each other and the given number of replicas.
func StartSentinels(t testing.TB, master *Server, n, replicas int) (sentinels []*Server) {
	t.Helper()
	host, port, _ := net.SplitHostPort(master.Addr)
	for range n {
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		text := fmt.Sprintf("sentinel monitor %[1]s %s %s %d\nsentinel down-after-milliseconds %[1]s 1000\nsentinel failover-timeout %[1]s 5000\n",
			MasterName, host, port, n/2+1)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		sentinels = append(sentinels, Start(t, file, "--sentinel"))
	}
	for _, s := range sentinels {
		s.eventually("knows the others", func() bool {
			return s.says("+OK", fmt.Sprintf("SENTINEL CKQUORUM %s", MasterName)) && s.sees(n-1, replicas)
		})
	}
	return sentinels
}

// sees reports whether a Sentinel knows the given numbers of other Sentinels and replicas.
func (s *Server) sees(others, replicas int) bool {
	return s.says(fmt.Sprintf("*%d\r", others), "SENTINEL SENTINELS "+MasterName) &&
		s.says(fmt.Sprintf("*%d\r", replicas), "SENTINEL REPLICAS "+MasterName)
}
