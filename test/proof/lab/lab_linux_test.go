package lab_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
	"gopush/test/proof/lab"
)

// waitTimeout is the time limit for expected events. quietPeriod is how long tests wait to confirm
// that an event does not happen.
const (
	waitTimeout = 20 * time.Second
	quietPeriod = 150 * time.Millisecond
)

// newLab returns a lab with hosts.
func newLab(t *testing.T, names ...string) (l *lab.Lab, hosts []*lab.Host) {
	t.Helper()
	testenv.Need(t, "root and network namespaces", lab.CheckPrerequisites)
	l, err := lab.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	for _, name := range names {
		h, err := l.Host(name)
		if err != nil {
			t.Fatal(err)
		}
		hosts = append(hosts, h)
	}
	return l, hosts
}

// inject injects f and returns a function that heals it.
func inject(t *testing.T, f *lab.Fault) (heal func()) {
	t.Helper()
	if err := f.Inject(t.Context()); err != nil {
		t.Fatalf("inject %s: %v", f.Name(), err)
	}
	return func() {
		t.Helper()
		if err := f.Heal(t.Context()); err != nil {
			t.Fatalf("heal %s: %v", f.Name(), err)
		}
	}
}

// connect returns both ends of a connection between two hosts.
func connect(t *testing.T, from, to *lab.Host) (a, b net.Conn) {
	t.Helper()
	l, err := to.Listen(0)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if a, err = from.DialContext(ctx, "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close() })
	if b, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return a, b
}

// arrives writes text, if any, to the first connection. It reports whether any data arrives at the
// second connection within the given time.
func arrives(t *testing.T, from, to net.Conn, text string, within time.Duration) bool {
	t.Helper()
	if text != "" {
		if _, err := io.WriteString(from, text); err != nil {
			t.Fatal(err)
		}
	}
	_ = to.SetReadDeadline(time.Now().Add(within))
	_, err := to.Read(make([]byte, 100))
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatal(err)
	}
	return err == nil
}

func TestHostsReachEachOther(t *testing.T) {
	t.Parallel()
	_, hosts := newLab(t, "n1", "n2", "n3")
	for _, from := range hosts {
		for _, to := range hosts {
			a, b := connect(t, from, to)
			if got, _, _ := net.SplitHostPort(b.RemoteAddr().String()); got != from.IP {
				t.Errorf("%s is seen by %s as %s, want %s", from.Name, to.Name, got, from.IP)
			}
			if !arrives(t, a, b, "text", waitTimeout) {
				t.Errorf("no data arrived from %s at %s", from.Name, to.Name)
			}
		}
	}
}

func TestProcessUsesHostAddress(t *testing.T) {
	t.Parallel()
	_, hosts := newLab(t, "n1", "n2")
	out, err := hosts[1].Command("ip", "-4", "-o", "addr", "show", "dev", "eth0").CombinedOutput()
	if err != nil || !strings.Contains(string(out), hosts[1].IP+"/24") {
		t.Errorf("its addresses: %q, %v, want %s", out, err, hosts[1].IP)
	}
}

func TestLabsAreIsolated(t *testing.T) {
	t.Parallel()
	_, one := newLab(t, "a", "b")
	_, other := newLab(t, "a", "b")
	l, err := one[1].Listen(7)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if c, err := other[0].DialContext(ctx, "tcp", l.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dial %v of the other lab: %v, %v, want it to be refused", l.Addr(), c, err)
	}
}

func TestCutBlocksOpenConnectionsUntilHealed(t *testing.T) {
	t.Parallel()
	l, hosts := newLab(t, "n1", "n2", "n3")
	a, b := connect(t, hosts[0], hosts[1])
	c, d := connect(t, hosts[0], hosts[2])
	heal := inject(t, l.Fault("cut", lab.BothWays(hosts[:1], hosts[1:2], lab.Rule{Drop: 1})...))
	if arrives(t, a, b, "one", quietPeriod) || arrives(t, b, a, "two", quietPeriod) {
		t.Error("data passed through a cut")
	}
	if !arrives(t, c, d, "three", waitTimeout) {
		t.Error("a cut between n1 and n2 also blocks n1 and n3")
	}
	heal()
	if !arrives(t, a, b, "", waitTimeout) || !arrives(t, b, a, "", waitTimeout) {
		t.Error("data sent during a cut did not arrive after healing")
	}
}

func TestOverlappingFaultsHealIndependently(t *testing.T) {
	t.Parallel()
	l, hosts := newLab(t, "n1", "n2")
	a, b := connect(t, hosts[0], hosts[1])
	rules := func() []*lab.Rule { return lab.OneWay(hosts[:1], hosts[1:], lab.Rule{Drop: 1}) }
	first, second := inject(t, l.Fault("cut", rules()...)), inject(t, l.Fault("cut", rules()...))
	first()
	if arrives(t, a, b, "one", quietPeriod) {
		t.Error("data arrived although one of two cuts is still active")
	}
	second()
	if !arrives(t, a, b, "", waitTimeout) {
		t.Error("no data arrived after both cuts were healed")
	}
}

func TestOneWayCutAllowsOtherDirection(t *testing.T) {
	t.Parallel()
	l, hosts := newLab(t, "n1", "n2")
	one, two := listenPacket(t, hosts[0]), listenPacket(t, hosts[1])
	heal := inject(t, l.Fault("one-way cut", lab.OneWay(hosts[:1], hosts[1:], lab.Rule{Drop: 1})...))
	if n := sendDatagrams(t, one, two, 10); n != 0 {
		t.Errorf("%d of 10 arrived in the direction that is cut, want none", n)
	}
	if n := sendDatagrams(t, two, one, 10); n != 10 {
		t.Errorf("%d of 10 arrived in the direction that is not cut, want all", n)
	}
	heal()
	if n := sendDatagrams(t, one, two, 10); n != 10 {
		t.Errorf("%d of 10 arrived after healing, want all", n)
	}
}

func TestLossDropsFractionOfPackets(t *testing.T) {
	t.Parallel()
	l, hosts := newLab(t, "n1", "n2")
	one, two := listenPacket(t, hosts[0]), listenPacket(t, hosts[1])
	inject(t, l.Fault("loss", lab.OneWay(hosts[:1], hosts[1:], lab.Rule{Drop: 0.5})...))
	const sent = 400 // The chance that fewer than 100 or more than 300 arrive is below 1e-22.
	if n := sendDatagrams(t, one, two, sent); n < sent/4 || n > sent*3/4 {
		t.Errorf("%d of %d arrived, want about half", n, sent)
	}
}

func listenPacket(t *testing.T, h *lab.Host) net.PacketConn {
	t.Helper()
	p, err := h.ListenPacket(0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

// sendDatagrams sends n datagrams and returns how many of them arrive.
func sendDatagrams(t *testing.T, from, to net.PacketConn, n int) (received int) {
	t.Helper()
	for range n {
		if _, err := from.WriteTo([]byte("datagram"), to.LocalAddr()); err != nil {
			t.Fatal(err)
		}
	}
	for buffer := make([]byte, 100); ; received++ {
		_ = to.SetReadDeadline(time.Now().Add(quietPeriod))
		if _, _, err := to.ReadFrom(buffer); err != nil {
			return received
		}
	}
}

func TestDelayKeepsOrder(t *testing.T) {
	t.Parallel()
	const delay = 200 * time.Millisecond
	l, hosts := newLab(t, "n1", "n2", "n3")
	a, b := connect(t, hosts[0], hosts[1])
	heal := inject(t, l.Fault("delay", lab.OneWay(hosts[:1], hosts[1:], lab.Rule{Delay: delay})...))
	text := strings.Repeat("0123456789", 100_000)
	start := time.Now()
	go func() { _, _ = io.WriteString(a, text) }()
	first := make([]byte, 1)
	_ = b.SetReadDeadline(start.Add(waitTimeout))
	if _, err := io.ReadFull(b, first); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < delay {
		t.Errorf("the first byte arrived after %v, want %v at least", took, delay)
	}
	rest := make([]byte, len(text)-1)
	if _, err := io.ReadFull(b, rest); err != nil || string(first)+string(rest) != text {
		t.Errorf("the received data differs from the sent data: %v", err)
	}
	heal()
	if !arrives(t, a, b, "and on", waitTimeout) {
		t.Error("no data arrived after the delay was healed")
	}
}

// When a process that has created a lab is killed, no process remains in the lab's namespaces.
func TestKilledTestLeavesNoNamespace(t *testing.T) {
	if os.Getenv("GOPUSH_LAB_TEST") != "" {
		runLabUntilKilled(t)
	}
	t.Parallel()
	newLab(t) // Skip the test if no lab can be created.
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), "GOPUSH_LAB_TEST=1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	var inode uint64
	for lines := bufio.NewScanner(out); inode == 0 && lines.Scan(); {
		_, _ = fmt.Sscanf(lines.Text(), "namespace %d", &inode)
	}
	if !namespaceExists(inode) {
		t.Fatalf("no process has the namespace %d", inode)
	}
	cmd.Process.Kill()
	for deadline := time.Now().Add(waitTimeout); namespaceExists(inode); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("a process of the lab is still running although the test was killed")
		}
	}
}

// runLabUntilKilled creates a lab with a process on a host, prints the namespace of that process,
// and waits to be killed.
func runLabUntilKilled(t *testing.T) {
	_, hosts := newLab(t, "n1")
	cmd := hosts[0].Command("sh", "-c", "stat -L -c 'namespace %i' /proc/self/ns/net; exec sleep 1000")
	cmd.Stdout = os.Stdout
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Fatal(cmd.Wait())
}

// namespaceExists reports whether any process is in the network namespace with this inode.
func namespaceExists(inode uint64) bool {
	processes, _ := os.ReadDir("/proc")
	for _, p := range processes {
		if ns, err := os.Readlink("/proc/" + p.Name() + "/ns/net"); err == nil && ns == fmt.Sprintf("net:[%d]", inode) {
			return true
		}
	}
	return false
}

func TestResetPortRefusesConnectionsUntilHealed(t *testing.T) {
	t.Parallel()
	const port = 6970
	l, hosts := newLab(t, "n1", "n2")
	listener, err := hosts[1].Listen(port)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	dial := func() error {
		c, err := hosts[0].DialContext(t.Context(), "tcp", hosts[1].Addr(port))
		if err == nil {
			c.Close()
		}
		return err
	}
	heal := inject(t, l.Fault("reset", lab.OneWay(hosts[:1], hosts[1:], lab.Rule{ResetPort: port})...))
	if err := dial(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dialling the port returned %v, want %v", err, syscall.ECONNREFUSED)
	}
	connect(t, hosts[0], hosts[1]) // Other ports still work.
	heal()
	if err := dial(); err != nil {
		t.Errorf("dialling the port after the fault returned %v", err)
	}
}

func TestRejectionRefusesConnectionsUntilHealed(t *testing.T) {
	t.Parallel()
	l, hosts := newLab(t, "n1", "n2")
	listener, err := hosts[1].Listen(0)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for _, answer := range []lab.Rejection{lab.WithReset, lab.WithICMP} {
		heal := inject(t, l.Fault("rejection", lab.BothWays(hosts[:1], hosts[1:], lab.Rule{Reject: answer})...))
		if _, err := hosts[0].DialContext(t.Context(), "tcp", listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dialling with %q returned %v, want %v", answer, err, syscall.ECONNREFUSED)
		}
		heal()
		connect(t, hosts[0], hosts[1])
	}
}
