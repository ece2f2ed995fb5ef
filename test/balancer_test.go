package test

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/testkit/server"

	"gopush/internal/testenv"
)

// balancer is a real HAProxy in front of all members of a cluster. It forwards connections to the
// nodes whose /readyz succeeds.
type balancer struct{ public, secure, admin string }

// startBalancer starts a balancer. secure lists the TLS addresses of the members, if they have any.
func startBalancer(c *Cluster, secure ...string) *balancer {
	c.T.Helper()
	b := &balancer{public: testenv.FreeAddress(c.T), admin: testenv.FreeAddress(c.T)}
	text := new(strings.Builder)
	fmt.Fprint(text, "defaults\n  mode tcp\n  timeout connect 2s\n  timeout client 60s\n  timeout server 60s\n  retries 3\n  option redispatch\n"+
		"  option httpchk GET /readyz\n  default-server inter 200ms fall 2 rise 1\n")
	writeBalancerSection(c, text, "public", b.public, func(i int) string { return c.Members[i].Addrs[0] })
	writeBalancerSection(c, text, "admin", b.admin, func(i int) string { return c.Members[i].Addrs[1] })
	if len(secure) > 0 {
		b.secure = testenv.FreeAddress(c.T)
		writeBalancerSection(c, text, "secure", b.secure, func(i int) string { return secure[i] })
	}
	RunHAProxy(c.T, text.String(), b.public, b.admin)
	return b
}

// writeBalancerSection appends an HAProxy section that listens on front and forwards to the
// members. at returns the address of member i.
func writeBalancerSection(c *Cluster, text *strings.Builder, name, front string, at func(i int) string) {
	fmt.Fprintf(text, "listen %s\n  bind %s\n  balance roundrobin\n", name, front)
	for i, m := range c.Members {
		host, port, _ := net.SplitHostPort(m.Addrs[2])
		fmt.Fprintf(text, "  server %s %s check addr %s port %s\n", m.Name, at(i), host, port)
	}
}

// RunHAProxy runs HAProxy until the test ends. It waits until HAProxy listens on addrs.
func RunHAProxy(t *testing.T, config string, addrs ...string) *server.Process {
	t.Helper()
	program := testenv.Program(t, "haproxy")
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	WriteFile(t, file, []byte(config))
	return runProxy(t, exec.Command(program, "-db", "-f", file), addrs...)
}

// runProxy is like RunHAProxy, but runs any proxy command.
func runProxy(t *testing.T, cmd *exec.Cmd, addrs ...string) *server.Process {
	t.Helper()
	p := server.Launch(t, cmd)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("output of %s:\n%s", p.Name, p.Output())
		}
	})
	for _, addr := range addrs {
		Eventually(t, "a proxy listens at "+addr, func() bool { return AcceptsConnections(addr) })
	}
	return p
}
