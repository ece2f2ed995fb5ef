package instore

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"gopush/internal/cluster"
)

// Machine describes the network addresses of the machine that a node runs on.
type Machine struct {
	// StoreIP is the address from which the node reaches the store. It is the zero Addr if the node
	// uses a Unix socket.
	StoreIP netip.Addr
	// IPs lists the addresses of the machine's network interfaces, including loopback. It is
	// empty if they are not known.
	IPs []netip.Addr
}

// Advertise returns the addresses at which other nodes should reach a node that has admin listeners
// at the given addresses. If no address is likely to work, the error says what to configure.
func (m Machine) Advertise(admin []netip.AddrPort) ([]string, error) {
	var local, remote []string
	for _, addr := range admin {
		ip := addr.Addr().Unmap()
		if ip.IsUnspecified() {
			var err error
			if ip, err = m.ownIP(); err != nil {
				return nil, err
			}
		}
		if text := netip.AddrPortFrom(ip, addr.Port()).String(); ip.IsLoopback() {
			local = append(local, text)
		} else {
			remote = append(remote, text)
		}
	}
	switch {
	case len(remote) > 0:
		return remote, nil
	case len(local) == 0:
		return nil, errors.New("the node has no admin listener")
	case m.StoreIP.IsGlobalUnicast(): // This includes private addresses, but not loopback.
		return nil, fmt.Errorf("this node reaches the store over the network, but nodes on other machines cannot reach its admin listener %s: "+
			"set admin = :%d and api_keys; or, if all nodes run on this machine, set advertise_admin = %[1]s", local[0], admin[0].Port())
	}
	return local, nil
}

// ownIP returns the address to advertise for a listener on a wildcard address such as 0.0.0.0. That
// is normally the address from which the node reaches the store. If the store or a proxy for it
// runs on this machine, that address is of no use to other machines. The machine must then have at
// most one suitable address, with IPv4 preferred. If it has none, ownIP returns 127.0.0.1.
func (m Machine) ownIP() (netip.Addr, error) {
	if m.StoreIP.IsGlobalUnicast() {
		return m.StoreIP.Unmap(), nil
	}
	ips := slices.DeleteFunc(slices.Clone(m.IPs), func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() })
	if slices.ContainsFunc(ips, netip.Addr.Is4) {
		ips = slices.DeleteFunc(ips, netip.Addr.Is6)
	}
	const problem = "this node reaches the store without the network, so it cannot tell at which address other nodes reach it"
	switch {
	case len(m.IPs) == 0:
		return netip.Addr{}, errors.New(problem + ": set advertise_admin = HOST:PORT")
	case len(ips) == 0:
		return netip.AddrFrom4([4]byte{127, 0, 0, 1}), nil
	case len(ips) == 1:
		return ips[0], nil
	}
	return netip.Addr{}, fmt.Errorf("%s: set advertise_admin = HOST:PORT, with one of the addresses %v", problem, ips)
}

// checkAddresses returns an error if the advertised addresses show that self and a node that
// registered before it cannot reach each other. The processes are in the order of registration.
// Each has an admin address, because registry.Decode rejects a record without one.
func checkAddresses(self process, serving []process) error {
	for _, other := range serving {
		hasLoopback := isLoopback(self.Admin) || isLoopback(other.Admin)
		switch {
		case other.Self:
			return nil // The remaining processes registered later, and check for themselves.
		case other.host != self.host && hasLoopback:
			return fmt.Errorf("%w: node %s is at %s on the machine %s, and this node is at %s on the machine %s, but a loopback address works only within a machine: "+
				"set admin = :PORT and api_keys on all nodes", cluster.ErrNotReached, other.Name, other.Admin[0], other.host, self.Admin[0], self.host)
		case other.Name != self.Name && slices.Equal(other.Admin, self.Admin):
			return fmt.Errorf("%w: node %s has the same address as this node, %s: if that node has died, this node joins when its session ends; "+
				"otherwise give each node its own advertise_admin", cluster.ErrNotReached, other.Name, self.Admin[0])
		}
	}
	return nil
}

// isLoopback reports whether addrs is not empty and contains only loopback addresses.
func isLoopback(addrs []string) bool {
	for _, addr := range addrs {
		at, err := netip.ParseAddrPort(addr)
		isLoopbackIP := err == nil && at.Addr().IsLoopback()
		if !isLoopbackIP && !strings.HasPrefix(addr, "localhost:") {
			return false
		}
	}
	return len(addrs) > 0
}
