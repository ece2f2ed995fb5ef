package gateway

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"

	"gopush/internal/base/fair"
)

// Admission decisions match a model, and an address without connections leaves no entry behind.
func TestAddressLimitsMatchModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var a addressCounts
		limit, rate := rapid.IntRange(0, 3).Draw(t, "most"), rapid.IntRange(0, 3).Draw(t, "rate")
		open, recent, now := make(map[string]int), make(map[string]int), time.Unix(1000, 0)
		pick := rapid.SampledFrom([]string{"1.2.3.4", "1.2.3.5", "::ffff:1.2.3.4", "2001:db8::1", "2001:db8::2", "2001:db8:0:1::1"})
		same := map[string]string{"::ffff:1.2.3.4": "1.2.3.4", "2001:db8::2": "2001:db8::1"}
		draw := func(t *rapid.T) (string, fair.Address) {
			text := pick.Draw(t, "address")
			k := fair.AddressOf(netip.MustParseAddr(text))
			if s, ok := same[text]; ok {
				text = s
			}
			return text, k
		}
		t.Repeat(map[string]func(*rapid.T){
			"enter": func(t *rapid.T) {
				text, k := draw(t)
				want := Reason(0)
				switch {
				case rate > 0 && recent[text] >= rate:
					want = AddressRate
				case limit > 0 && open[text] >= limit:
					want = AddressLimit
				}
				if want != AddressRate {
					recent[text]++
				}
				if want == 0 {
					open[text]++
				}
				if got := a.add(k, limit, rate, now); got != want {
					t.Fatalf("enter %s: %v, want %v", text, got, want)
				}
			},
			"leave": func(t *rapid.T) {
				if text, k := draw(t); open[text] > 0 {
					a.remove(k)
					if open[text] == 1 {
						delete(open, text)
					} else {
						open[text]--
					}
				}
			},
			"second": func(*rapid.T) {
				now = now.Add(time.Second)
				clear(recent)
			},
			"": func(t *rapid.T) {
				if a.size() != int64(len(open)) {
					t.Fatalf("%d addresses are known, want %d", a.size(), len(open))
				}
			},
		})
	})
}

// The maps of addressCounts stay bounded, even if clients connect from very many addresses.
func TestAddressTableIsBounded(t *testing.T) {
	t.Parallel()
	var a addressCounts
	now := time.Unix(1000, 0)
	for i := range 3 * maxRecent {
		k := fair.AddressOf(netip.MustParseAddr(fmt.Sprintf("2001:db8:%x:%x::1", i>>16, i&0xffff)))
		if why := a.add(k, 5, 1, now); why != 0 {
			t.Fatalf("address %d is refused: %v", i, why)
		}
		a.remove(k)
	}
	if len(a.recent) > maxRecent || len(a.open) != 0 {
		t.Errorf("%d recent and %d open addresses are known, want at most %d and none", len(a.recent), len(a.open), maxRecent)
	}
	a.add(fair.Address{}, 0, 1, now.Add(time.Second))
	if len(a.recent) != 1 {
		t.Errorf("%d addresses are known in the next second, want 1", len(a.recent))
	}
}
