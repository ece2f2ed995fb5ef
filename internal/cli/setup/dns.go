package setup

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"
)

// CheckDNS returns an error unless the domain has addresses, and all of them belong to this
// machine. It asks the DNS server at HOST:PORT, or the system's resolver if server is empty.
func CheckDNS(ctx context.Context, domain, server string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var resolver net.Resolver
	if server != "" {
		resolver.PreferGo = true
		resolver.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, server)
		}
	}
	found, err := resolver.LookupIP(ctx, "ip", domain+".")
	if err != nil {
		return fmt.Errorf("%s needs an A or AAAA record for this machine: %w", domain, err)
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		return err
	}
	for _, addr := range own {
		if network, ok := addr.(*net.IPNet); ok {
			found = slices.DeleteFunc(found, network.IP.Equal)
		}
	}
	if len(found) > 0 {
		return fmt.Errorf("%s points to %s, which is not an address of this machine; that works only if its port 443 is forwarded here without ending TLS", domain, found[0])
	}
	return nil
}
