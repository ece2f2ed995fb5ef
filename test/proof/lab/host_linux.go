package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
)

// Host is a machine of a Lab.
type Host struct {
	Name string
	IP   string

	lab       *Lab
	ns        *namespace
	forwarded []net.Listener // see Forward; guarded by lab.mu
}

// attach creates the namespace of the nth host and connects it to the switch.
func (h *Host) attach(n int) (err error) {
	h.IP = fmt.Sprintf("%s.%d", addressPrefix, n)
	if h.ns, err = unshare(h.lab.home); err != nil {
		return err
	}
	veth := fmt.Sprintf("host%d", n)
	err = h.lab.switchNS.ip(fmt.Sprintf("link add %[1]s type veth peer name eth0 netns %[2]s\nlink set %[1]s master switch up", veth, h.ns.path()))
	if err != nil {
		return err
	}
	if err := h.ns.ip(fmt.Sprintf("link set lo up\naddr add %s/24 dev eth0\nlink set eth0 up", h.IP)); err != nil {
		return err
	}
	return h.lab.delayer.addHost(h)
}

func (h *Host) close() {
	for _, listener := range h.forwarded {
		listener.Close()
	}
	if h.ns != nil {
		h.ns.close()
	}
}

// Addr returns the address at which other hosts reach a port of this host.
func (h *Host) Addr(port int) string { return fmt.Sprintf("%s:%d", h.IP, port) }

// DialContext is like net.Dialer.DialContext, but connects from the host. addr must be an IP
// address and a port, because a Lab has no name resolution.
func (h *Host) DialContext(ctx context.Context, network, addr string) (c net.Conn, err error) {
	if host, _, err := net.SplitHostPort(addr); err != nil || net.ParseIP(host) == nil {
		return nil, fmt.Errorf("dial %q from %s: want IP:PORT", addr, h.Name)
	}
	err = h.ns.do(func() (err error) {
		var d net.Dialer
		c, err = d.DialContext(ctx, network, addr)
		return err
	})
	return c, err
}

// Listen opens a TCP listener on the host for the test process. Port 0 selects a free port.
func (h *Host) Listen(port int) (l net.Listener, err error) {
	err = h.ns.do(func() (err error) {
		l, err = net.Listen("tcp", h.Addr(port))
		return err
	})
	return l, err
}

// ListenPacket is like Listen, but opens a UDP socket.
func (h *Host) ListenPacket(port int) (p net.PacketConn, err error) {
	err = h.ns.do(func() (err error) {
		p, err = net.ListenPacket("udp", h.Addr(port))
		return err
	})
	return p, err
}

// Command returns a command that runs on the host. A caller that starts it must also stop it.
func (h *Host) Command(name string, args ...string) *exec.Cmd {
	return exec.Command("nsenter", append([]string{"--net=" + h.ns.path(), name}, args...)...)
}

// applyRules configures the host to drop, reject and delay packets according to rules.
func (h *Host) applyRules(rules []*Rule) error {
	var drop, route strings.Builder
	for _, r := range rules {
		if r.To == h {
			drop.WriteString(r.dropRule() + r.resetRule() + r.rejectRule())
		}
	}
	for _, to := range h.lab.hosts {
		delay := h.lab.delayer.setDelay(h, to, totalDelay(rules, h, to))
		switch {
		case delay.isDelayed:
			fmt.Fprintf(&route, "route replace %s/32 dev %s src %s\n", to.IP, delayDevice, h.IP)
		case delay.wasDelayed:
			fmt.Fprintf(&route, "route del %s/32 dev %s\n", to.IP, delayDevice)
		}
	}
	errs := []error{h.ns.nft("table inet lab {\nchain in {\ntype filter hook input priority 0;\n" + drop.String() + "}\n}\n")}
	if route.Len() > 0 {
		errs = append(errs, h.ns.ip(route.String()))
	}
	return errors.Join(errs...)
}
