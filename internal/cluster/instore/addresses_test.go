package instore_test

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/instore"
)

func TestAdvertise(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ name, storeIP, ips, admin, want, wantErr string }{
		{"remote store", "10.0.0.1", "127.0.0.1 172.17.0.1 10.0.0.1", "[::]:6970", "10.0.0.1:6970", ""},
		{"remote store over IPv6", "fd00::1", "", "[::]:6970", "[fd00::1]:6970", ""},
		{"explicit address", "10.0.0.1", "", "192.168.0.1:7000", "192.168.0.1:7000", ""},
		{"loopback beside another address", "10.0.0.1", "", "127.0.0.1:6970 0.0.0.0:7000", "10.0.0.1:7000", ""},
		{"loopback with a remote store", "10.0.0.1", "", "127.0.0.1:6970", "", "set admin = :6970 and api_keys"},
		{"everything on one machine", "127.0.0.1", "127.0.0.1 10.0.0.1", "127.0.0.1:6970", "127.0.0.1:6970", ""},
		{"local pooler", "127.0.0.1", "127.0.0.1 fe80::1 fd00::1 10.0.0.1", "[::]:6970", "10.0.0.1:6970", ""},
		{"Unix socket", "", "::1 fe80::1 fd00::1", "[::]:6970", "[fd00::1]:6970", ""},
		{"no network", "127.0.0.1", "127.0.0.1", "[::]:6970", "127.0.0.1:6970", ""},
		{"two networks", "127.0.0.1", "10.0.0.1 172.17.0.1", "[::]:6970", "", "advertise_admin = HOST:PORT, with one of the addresses [10.0.0.1 172.17.0.1]"},
		{"no listener", "127.0.0.1", "127.0.0.1", "", "", "no admin listener"},
		{"unknown interfaces", "127.0.0.1", "", "[::]:6970", "", "set advertise_admin"},
	} {
		var m instore.Machine
		m.StoreIP, _ = netip.ParseAddr(row.storeIP)
		for ip := range strings.FieldsSeq(row.ips) {
			m.IPs = append(m.IPs, netip.MustParseAddr(ip))
		}
		var admin []netip.AddrPort
		for addr := range strings.FieldsSeq(row.admin) {
			admin = append(admin, netip.MustParseAddrPort(addr))
		}

		got, err := m.Advertise(admin)
		if want := strings.Fields(row.want); !slices.Equal(got, want) {
			t.Errorf("%s: Advertise(%v) = %q, want %q", row.name, admin, got, want)
		}
		if (err != nil) != (row.wantErr != "") || !strings.Contains(fmt.Sprint(err), row.wantErr) {
			t.Errorf("%s: Advertise(%v) has the error %v, want %q", row.name, admin, err, row.wantErr)
		}
	}
}

func TestCheckAddresses(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ name, first, second, secondHost, want string }{
		{"two machines", "10.0.0.1:6970", "10.0.0.2:6970", "b", ""},
		{"one machine", "127.0.0.1:6970", "127.0.0.1:7970", "a", ""},
		{"loopback on two machines", "127.0.0.1:6970", "127.0.0.1:6970", "b", "works only within a machine"},
		{"loopback on the first machine", "localhost:6970", "10.0.0.2:6970", "b", "works only within a machine"},
		{"loopback on the second machine", "10.0.0.1:6970", "127.0.0.1:6970", "b", "works only within a machine"},
		{"one address", "10.0.0.1:6970", "10.0.0.1:6970", "b", "has the same address"},
	} {
		t.Run(row.name, func(t *testing.T) {
			withFakeStore(t, func(t *testing.T, s *fakeStore) {
				a, b := nodeAt("n1", row.first), nodeAt("n2", row.second)
				a.Host, b.Host = "a", row.secondHost
				first, second := s.join(t, a), s.join(t, b)
				advance(time.Second)
				if err := first.CheckAddresses(); err != nil {
					t.Errorf("CheckAddresses() of the first node = %v, want nil", err)
				}
				err := second.CheckAddresses()
				if errors.Is(err, cluster.ErrNotReached) != (row.want != "") || !strings.Contains(fmt.Sprint(err), row.want) {
					t.Errorf("CheckAddresses() of the second node = %v, want %q", err, row.want)
				}

				first.cutOff(true)
				advance(timeout + time.Second)
				if err := second.CheckAddresses(); err != nil {
					t.Errorf("after the first node has died, CheckAddresses() = %v, want nil", err)
				}
			})
		})
	}
}

// A standby on another machine may advertise the address that moves to it in a failover.
func TestStandbyMayHaveTheAddressOfItsNode(t *testing.T) {
	withFakeStore(t, func(t *testing.T, s *fakeStore) {
		cfg := nodeAt("n1", "10.0.0.1:6970")
		s.join(t, cfg)
		cfg.Host = "another machine"
		if err := s.join(t, cfg).CheckAddresses(); err != nil {
			t.Errorf("CheckAddresses() = %v, want nil", err)
		}
	})
}
