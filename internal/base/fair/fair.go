// Package fair shares limited resources among client addresses, so that no address can starve the
// others.
//
//   - Queue holds waiting work. The addresses take turns.
//   - RushQueue is such a queue that can also serve the newest work first.
//   - Budget is a budget of bytes or slots, with a reserve for addresses that use little.
//   - EvictionSet holds connections that wait for their peers. When there are too many, it picks
//     the oldest connection of the address that has the most.
//
// Many clients may share an address, so a single address may use a whole resource if no other
// address needs it.
package fair

import (
	"net"
	"net/netip"
)

// Address identifies a client by its IPv4 address or by the first 64 bits of its IPv6 address,
// since one owner usually has a whole /64 network. The zero value stands for all unknown addresses.
type Address [8]byte

// String returns the IPv4 address, or the IPv6 network in the form 2001:db8::/64.
func (a Address) String() string {
	if [4]byte(a[:4]) == [4]byte{} {
		return netip.AddrFrom4([4]byte(a[4:])).String()
	}
	var v6 [16]byte
	copy(v6[:], a[:])
	return netip.PrefixFrom(netip.AddrFrom16(v6), 64).String()
}

// AddressOf returns the address that a belongs to.
func AddressOf(a netip.Addr) (k Address) {
	switch {
	case !a.IsValid():
	case a.Is4() || a.Is4In6():
		v4 := a.Unmap().As4()
		// This cannot equal an IPv6 network: none in use begins with four zero bytes.
		copy(k[4:], v4[:])
	default:
		v6 := a.As16()
		copy(k[:], v6[:8])
	}
	return k
}

// AddressOfPeer returns the Address for a string of the form IP:PORT, as in net.Addr and
// http.Request.RemoteAddr.
func AddressOfPeer(peer string) Address {
	if a, err := netip.ParseAddrPort(peer); err == nil {
		return AddressOf(a.Addr())
	}
	return Address{}
}

// AddressOfConn returns the address that c comes from.
func AddressOfConn(c net.Conn) Address {
	if tcp, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		return AddressOf(tcp.AddrPort().Addr())
	}
	return Address{}
}
