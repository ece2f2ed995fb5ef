package test

import (
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Every node reports the right summary of the cluster while one node is short of memory because of
// slow clients, one is drained, and one is killed.
func TestStatusOfACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, clusterConfig{flags: []string{"--max-memory-bytes", "16MiB", "--max-pending-bytes", "16MiB"}})
	first, second, third := c.members[0], c.members[1], c.members[2]
	healthy := "working; n1 serving; n2 serving; n3 serving"
	for _, m := range c.members {
		if s := m.expectStatus(healthy); len(s.Needs) != 1 || s.Needs[0].Name != "Redis" || s.Needs[0].State != "working" {
			t.Errorf("%s needs %+v, want Redis, which works", m.name, s.Needs)
		}
	}

	stallClients(first.node, 4)
	for _, m := range c.members {
		s := m.expectStatus(`working, memory_near_limit of "n1"; n1 serving; n2 serving; n3 serving`)
		if p := s.Problems[0]; !strings.HasPrefix(p.Text, "4 clients of n1 do not read fast enough and use ") {
			t.Errorf("at %s the problem is %+v", m.name, p)
		}
	}

	third.drainAndWait()
	for _, m := range c.members {
		m.expectStatus(`working, memory_near_limit of "n1"; n1 serving; n2 serving; n3 drained`)
	}

	second.kill()
	for _, m := range []*member{first, third} {
		s := m.expectStatus(`working, down of "n2", memory_near_limit of "n1"; n1 serving; n3 drained`)
		if !slices.Equal(s.Missing, []string{"n2"}) {
			t.Errorf("at %s the missing nodes are %q", m.name, s.Missing)
		}
		out, err := exec.CommandContext(t.Context(), binaryPath(), "top", "--admin", m.admin[0]).Output()
		if lines := strings.Split(string(out), "\n"); err != nil || !strings.HasPrefix(lines[0], "Working, with 2 things to look at   ") ||
			!strings.HasPrefix(lines[1], "!! since ") || !strings.HasPrefix(lines[2], "!  since ") {
			t.Errorf("at %s gopush top prints (%v):\n%s", m.name, err, out)
		}
	}

	second.start()
	third.drain("DELETE", http.StatusOK)
	for _, m := range c.members {
		m.expectStatus(`working, memory_near_limit of "n1"; n1 serving; n2 serving; n3 serving`)
	}
}

// stallClients connects clients that do not read, and pushes to them until they use more than 80 %
// of the memory budget.
func stallClients(n *node, clients int) {
	n.t.Helper()
	for i := range clients {
		p := dialSmallBuffer(n.t, n.public[0])
		p.send(encodeCommand("sub", fmt.Sprint("deaf", i), "60", "", "1"))
		p.expect("+h\r\n")
	}
	payload := `"` + strings.Repeat("x", 500<<10) + `"`
	for i := 0; n.metricValue("gopush_memory_bytes") <= 0.81*n.metricValue("gopush_memory_max_bytes"); i++ {
		n.push(fmt.Sprint("deaf", i%clients), payload, "?expire=0")
	}
}
