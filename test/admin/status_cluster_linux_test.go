package admin

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// Every node reports the right summary of the cluster while one node is short of memory because of
// slow clients, one is drained, and one is killed.
func TestStatusOfACluster(t *testing.T) {
	t.Parallel()
	c := testkit.NewCluster(t, testkit.ClusterConfig{Flags: []string{"--max-memory-bytes", "16MiB", "--max-pending-bytes", "16MiB"}})
	first, second, third := c.Members[0], c.Members[1], c.Members[2]
	healthy := "working; n1 serving; n2 serving; n3 serving"
	for _, m := range c.Members {
		if s := m.ExpectStatus(healthy); len(s.Needs) != 1 || s.Needs[0].Name != "Redis" || s.Needs[0].State != "working" {
			t.Errorf("%s needs %+v, want Redis, which works", m.Name, s.Needs)
		}
	}

	stallClients(first.Node, 4)
	for _, m := range c.Members {
		s := m.ExpectStatus(`working, memory_near_limit of "n1"; n1 serving; n2 serving; n3 serving`)
		if p := s.Problems[0]; !strings.HasPrefix(p.Text, "4 clients of n1 do not read fast enough and use ") {
			t.Errorf("at %s the problem is %+v", m.Name, p)
		}
	}

	third.DrainAndWait()
	for _, m := range c.Members {
		m.ExpectStatus(`working, memory_near_limit of "n1"; n1 serving; n2 serving; n3 drained`)
	}

	second.Kill()
	for _, m := range []*testkit.Member{first, third} {
		s := m.ExpectStatus(`working, down of "n2", memory_near_limit of "n1"; n1 serving; n3 drained`)
		if !slices.Equal(s.Missing, []string{"n2"}) {
			t.Errorf("at %s the missing nodes are %q", m.Name, s.Missing)
		}
		out, err := exec.CommandContext(t.Context(), testkit.BinaryPath(), "top", "--admin", m.Admin[0]).Output()
		if lines := strings.Split(string(out), "\n"); err != nil || !strings.HasPrefix(lines[0], "Working, with 2 things to look at   ") ||
			!strings.HasPrefix(lines[1], "!! since ") || !strings.HasPrefix(lines[2], "!  since ") {
			t.Errorf("at %s gopush top prints (%v):\n%s", m.Name, err, out)
		}
	}

	second.Start()
	third.Drain("DELETE", http.StatusOK)
	for _, m := range c.Members {
		m.ExpectStatus(`working, memory_near_limit of "n1"; n1 serving; n2 serving; n3 serving`)
	}
}

// stallClients connects clients that do not read, and pushes to them until they use more than 80 %
// of the memory budget.
func stallClients(n *testkit.Node, clients int) {
	n.T.Helper()
	for i := range clients {
		p := testkit.DialSmallBuffer(n.T, n.Public[0])
		p.Send(testkit.EncodeCommand("sub", fmt.Sprint("deaf", i), "60", "", "1"))
		p.Expect("+h\r\n")
	}
	payload := `"` + strings.Repeat("x", 500<<10) + `"`
	for i := 0; n.MetricValue("gopush_memory_bytes") <= 0.81*n.MetricValue("gopush_memory_max_bytes"); i++ {
		n.Push(fmt.Sprint("deaf", i%clients), payload, "?expire=0")
	}
}
