package wake_test

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/store/memory"
)

func TestOnlyAPersonalInboxStoresWhyNobodyWasWoken(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		owner    string
		isErased bool
		want     notify.Skip
	}{{"ada", false, notify.SkipSignedOut}, {"ada", true, ""}, {"", false, ""}} {
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{t: t, store: memory.New(memory.Config{})}
			t.Cleanup(func() { f.store.Close() })
			cfg := newConfig(f.store, func(string) (audience.Page, error) {
				return audience.Page{Members: map[string]int64{"ada": 0}, Banned: []string{"ada"}, InboxOwner: c.owner}, nil
			}, f)
			cfg.WasKeyErased = func(string, time.Time) bool { return c.isErased }
			f.Service = wake.New(cfg)
			go cfg.Jobs.Run(t.Context())
			expect := func(want notify.Skip) {
				t.Helper()
				if got, err := f.Skips(t.Context(), key, 0, math.MaxInt64); err != nil || got[f.ids[0]] != want {
					t.Errorf("%+v: Skips = %v, %v, want %q", c, got, err, want)
				}
			}
			f.push("")
			time.Sleep(2 * delay)
			expect(c.want)
			f.must(f.EraseKey(t.Context(), key, f.ids[0]))
			expect("")
		})
	}
}
