package gateway

import (
	"net/netip"
	"sync/atomic"
	"testing"
)

// Other tests connect from a loopback address, which is exempt anyway.
func TestLimitPerAddressAppliesOnlyToRemoteClients(t *testing.T) {
	t.Parallel()
	limits := Limits{MaxPerAddress: 1, TrustedProxies: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}}
	for _, tt := range []struct {
		kind      Kind
		peer      string
		isLimited bool
	}{{Public, "203.0.113.1", true}, {Public, "192.0.2.1", false}, {Public, "127.0.0.1", false}, {Admin, "203.0.113.1", false}} {
		lm := limiter{limits: new(atomic.Pointer[Limits])}
		lm.limits.Store(&limits)
		peer := netip.MustParseAddr(tt.peer)
		first, second := lm.countAddress(new(origin), tt.kind, peer), lm.countAddress(new(origin), tt.kind, peer)
		if first != 0 || (second != 0) != tt.isLimited {
			t.Errorf("%+v: two connections get %v and %v", tt, first, second)
		}
	}
}
