package node

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"

	"gopush/internal/cluster/instore"
	"gopush/internal/cluster/registry"
	"gopush/internal/config"
	"gopush/internal/store"
)

// advertisedAddresses returns the addresses at which other nodes reach this node, whose admin
// listeners are bound to the given addresses.
func advertisedAddresses(cfg *config.Config, admin []net.Addr, s store.Backend) ([]string, error) {
	if len(cfg.AdvertiseAdmin) > 0 {
		return cfg.AdvertiseAdmin, nil
	}
	if registry.Kind(cfg.ClusterRegistry) != registry.Store {
		return addrStrings(admin), nil
	}
	leases, err := leasesOf(s)
	if err != nil {
		return nil, fmt.Errorf("cluster.registry: %w", err)
	}
	var bound []netip.AddrPort
	for _, addr := range admin {
		bound = append(bound, addr.(*net.TCPAddr).AddrPort())
	}
	addrs, err := machineOf(leases).Advertise(bound)
	if err != nil {
		return nil, fmt.Errorf("cluster.registry = store: %w", err)
	}
	return addrs, nil
}

// replaceWildcard returns addr in a form that tells an operator where this node is. It replaces a
// wildcard, as in [::]:6970, by the address that the node would advertise with the registry in the
// store s, or else by the machine's host name.
func replaceWildcard(addr string, s store.Backend) string {
	at, err := netip.ParseAddrPort(addr)
	if err != nil || !at.Addr().IsUnspecified() {
		return addr
	}
	if leases, err := leasesOf(s); err == nil {
		if addrs, err := machineOf(leases).Advertise([]netip.AddrPort{at}); err == nil {
			return addrs[0]
		}
	}
	if host, err := os.Hostname(); err == nil {
		return net.JoinHostPort(host, strconv.Itoa(int(at.Port())))
	}
	return addr
}

// machineOf returns the addresses of this machine, which is connected to the given store.
func machineOf(leases store.Leases) instore.Machine {
	return instore.Machine{StoreIP: leases.LocalIP(), IPs: interfaceIPs()}
}

// interfaceIPs returns the addresses of the network interfaces that are in operation. It returns
// nil if this process may not read them, which is the case under the packaged systemd unit.
func interfaceIPs() (ips []netip.Addr) {
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		if i.Flags&net.FlagRunning == 0 {
			continue
		}
		addrs, _ := i.Addrs()
		for _, addr := range addrs {
			if prefix, err := netip.ParsePrefix(addr.String()); err == nil {
				ips = append(ips, prefix.Addr())
			}
		}
	}
	return ips
}
