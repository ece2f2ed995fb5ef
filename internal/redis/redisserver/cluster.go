package redisserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"gopush/internal/testenv"
)

const slots = 16384 // the number of hash slots in Redis Cluster

// Cluster is a Redis Cluster of three masters.
type Cluster struct {
	Masters  []*Server
	Replicas []*Server // Replicas[i] replicates Masters[i]; nil without replicas
}

// StartCluster starts a Redis Cluster, optionally with one replica per master, and waits until all
// members know each other. A master that is unreachable for one second is failed over. The
// arguments are the same as for Start.
func StartCluster(t testing.TB, replicas bool, args ...string) *Cluster {
	t.Helper()
	args = append([]string{"--cluster-enabled", "yes", "--cluster-node-timeout", "1000"}, args...)
	c := &Cluster{}
	for range 3 {
		c.Masters = append(c.Masters, startMember(t, args))
	}
	for i, s := range c.Masters {
		s.must("CLUSTER ADDSLOTSRANGE %d %d", i*slots/3, (i+1)*slots/3-1)
		s.must("CLUSTER SET-CONFIG-EPOCH %d", i+1)
	}
	for i := 0; replicas && i < 3; i++ {
		c.Replicas = append(c.Replicas, startMember(t, args))
	}
	for _, s := range c.all()[1:] {
		host, port, _ := net.SplitHostPort(c.Masters[0].Addr)
		s.must("CLUSTER MEET %s %s %s", host, port, busPort(c.Masters[0]))
	}
	for i, s := range c.Replicas {
		id := strings.TrimSpace(c.Masters[i].bulk("CLUSTER MYID"))
		s.eventually("knows its master", func() bool { return s.says("+OK", "CLUSTER REPLICATE "+id) })
		s.eventually("is up to date", func() bool { return strings.Contains(s.bulk("INFO replication"), "master_link_status:up") })
	}
	for _, s := range c.all() {
		s.eventually("sees a complete cluster", func() bool {
			info := s.bulk("CLUSTER INFO")
			return strings.Contains(info, "cluster_state:ok") && strings.Contains(info, fmt.Sprintf("cluster_known_nodes:%d\r", len(c.all())))
		})
	}
	return c
}

// startMember starts a cluster member, with a free port for the cluster bus.
func startMember(t testing.TB, args []string) *Server {
	t.Helper()
	_, port, _ := net.SplitHostPort(testenv.FreeAddress(t))
	return Start(t, append([]string{"--cluster-port", port}, args...)...)
}

func busPort(s *Server) string { return s.args[1] }

func (c *Cluster) all() []*Server { return append(c.Masters[:3:3], c.Replicas...) }

// Addrs returns the addresses of all servers.
func (c *Cluster) Addrs() (addrs []string) {
	for _, s := range c.all() {
		addrs = append(addrs, s.Addr)
	}
	return addrs
}

// WaitFailover waits until replica n has been promoted and the other masters report a healthy
// cluster.
func (c *Cluster) WaitFailover(n int) {
	c.Replicas[n].t.Helper()
	c.Replicas[n].eventually("is a master", func() bool { return strings.Contains(c.Replicas[n].bulk("INFO replication"), "role:master") })
	for i, s := range c.Masters {
		if i != n {
			s.eventually("sees a complete cluster", func() bool { return strings.Contains(s.bulk("CLUSTER INFO"), "cluster_state:ok") })
		}
	}
}

// StartReplica starts a replica of a server, and waits until it is up to date.
func StartReplica(t testing.TB, of *Server, args ...string) *Server {
	t.Helper()
	host, port, _ := net.SplitHostPort(of.Addr)
	s := Start(t, append([]string{"--replicaof", host + " " + port}, args...)...)
	s.eventually("is up to date", func() bool { return strings.Contains(s.bulk("INFO replication"), "master_link_status:up") })
	return s
}

// must sends a command and fails the test unless the reply is OK.
func (s *Server) must(format string, args ...any) {
	s.t.Helper()
	command := fmt.Sprintf(format, args...)
	if line, err := ask(s.Addr, command); err != nil || !strings.HasPrefix(line, "+OK") {
		s.t.Fatalf("%s: %q, %v", command, line, err)
	}
}

func (s *Server) says(prefix, command string) bool {
	line, err := ask(s.Addr, command)
	return err == nil && strings.HasPrefix(line, prefix)
}

// bulk sends a command and returns its bulk string reply, or "" for any other outcome.
func (s *Server) bulk(command string) string {
	c, err := net.DialTimeout("tcp", s.Addr, patience)
	if err != nil {
		return ""
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(c, "%s\r\n", command)
	var n int
	r := bufio.NewReader(c)
	if _, err := fmt.Fscanf(r, "$%d\r\n", &n); err != nil {
		return ""
	}
	text := make([]byte, n)
	_, _ = io.ReadFull(r, text)
	return string(text)
}

// eventually waits until the condition is true, and fails the test after a timeout.
func (s *Server) eventually(what string, is func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); !is(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("%s never %s; its log:\n%s", s.Addr, what, s.Log())
		}
	}
}

// MoveSlot migrates a slot and its keys from one master to another, as redis-cli does. It calls
// halfway when half of the keys have been moved.
func (c *Cluster) MoveSlot(slot, from, to int, halfway func()) {
	a, b := c.Masters[from], c.Masters[to]
	a.t.Helper()
	idA, idB := strings.TrimSpace(a.bulk("CLUSTER MYID")), strings.TrimSpace(b.bulk("CLUSTER MYID"))
	b.must("CLUSTER SETSLOT %d IMPORTING %s", slot, idA)
	a.must("CLUSTER SETSLOT %d MIGRATING %s", slot, idB)
	host, port, _ := net.SplitHostPort(b.Addr)
	half := a.count("CLUSTER COUNTKEYSINSLOT %d", slot) / 2
	for left := 2 * half; left > 0; left = a.count("CLUSTER COUNTKEYSINSLOT %d", slot) {
		if left <= half && halfway != nil {
			halfway()
			halfway = nil
		}
		names := a.list(fmt.Sprintf("CLUSTER GETKEYSINSLOT %d 3", slot))
		if len(names) == 0 {
			break
		}
		if line, err := ask(a.Addr, fmt.Sprintf(`MIGRATE %s %s "" 0 5000 KEYS "%s"`, host, port, strings.Join(names, `" "`))); err != nil ||
			!strings.HasPrefix(line, "+OK") && !strings.HasPrefix(line, "+NOKEY") {
			a.t.Fatalf("MIGRATE %q: %q, %v", names, line, err)
		}
	}
	for _, s := range []*Server{b, a} {
		s.must("CLUSTER SETSLOT %d NODE %s", slot, idB)
	}
	for i, s := range c.Masters {
		if i != from && i != to {
			s.must("CLUSTER SETSLOT %d NODE %s", slot, idB)
		}
	}
}

// count sends a command and returns its integer reply.
func (s *Server) count(format string, args ...any) (n int) {
	s.t.Helper()
	line, err := ask(s.Addr, fmt.Sprintf(format, args...))
	if _, errScan := fmt.Sscanf(line, ":%d", &n); err != nil || errScan != nil {
		s.t.Fatalf(format+": %q, %v", append(args, line, err)...)
	}
	return n
}

// list sends a command whose reply is an array of strings without line breaks, and returns them.
func (s *Server) list(command string) (texts []string) {
	s.t.Helper()
	c, err := net.DialTimeout("tcp", s.Addr, patience)
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(c, "%s\r\n", command)
	lines := bufio.NewScanner(c)
	var n int
	if !lines.Scan() {
		s.t.Fatalf("%s: no reply", command)
	}
	if _, err := fmt.Sscanf(lines.Text(), "*%d", &n); err != nil {
		s.t.Fatalf("%s: %q", command, lines.Text())
	}
	for len(texts) < n && lines.Scan() && lines.Scan() {
		texts = append(texts, lines.Text())
	}
	return texts
}
