package wake_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/versions"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/testkit/testenv"
)

// Messages that replace each other wake a user as plain messages do: the first one when its
// deadline passes, and then the first one that this wake-up does not cover. That also holds after
// an outage.
func TestReplacingNeitherLosesNorPostponesNorAddsWakeUps(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	for _, outage := range []time.Duration{0, 2 * delay, 10 * delay} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixtureWithVersions(t)
			back := time.Now().Add(outage)
			time.AfterFunc(outage, func() { f.runner.Run(t.Context()) })
			var want []time.Time // the deadlines that cause wake-ups
			for range 50 {
				if len(want) == 0 || time.Now().After(want[len(want)-1]) {
					want = append(want, time.Now().Add(delay))
				}
				f.replace()
				time.Sleep(time.Duration(1+rng.IntN(8)) * 700 * time.Millisecond)
			}
			time.Sleep(outage + 2*delay)
			got, err := f.Reports(t.Context(), key, 0, slices.Max(f.ids))
			f.must(err)
			if len(got) != len(want) {
				t.Fatalf("with an outage of %v, there are %d wake-ups, want %d", outage, len(got), len(want))
			}
			for i, r := range got {
				if late := min(r.Time.Sub(want[i]), r.Time.Sub(back)); late < 0 || late > time.Second {
					t.Errorf("with an outage of %v, wake-up %d is %v late", outage, i, late)
				}
			}
		})
	}
}

// newFixtureWithVersions returns a fixture with one user, whose Service does not run yet.
func newFixtureWithVersions(t *testing.T) *fixture {
	f := &fixture{t: t, store: memory.New(memory.Config{}), positions: map[string]int64{"a": 0}}
	t.Cleanup(func() { f.store.Close() })
	v := versions.New(versions.Config{Store: f.store})
	cfg := newConfig(f.store, f.members, f)
	cfg.AppendEvents, cfg.Messages.Current = f.append, v.Current
	f.Service, f.runner = wake.New(cfg), cfg.Jobs
	return f
}

// replace stores a message with a deadline in place of the previous one.
func (f *fixture) replace() {
	ctx, m := f.t.Context(), message.Message{Key: key, Expires: time.Now().Add(time.Hour), Meta: &message.Meta{Name: "likes"}}
	if len(f.ids) > 0 {
		m.Prev = f.ids[len(f.ids)-1]
	}
	m.ID = message.NextID(time.Now(), m.Prev)
	f.ids = append(f.ids, m.ID)
	f.must(f.SaveDeadlines(ctx, []message.Deadline{{Key: key, ID: m.ID, Delay: delay}}))
	f.must(f.store.Append(ctx, []store.Entry{{Message: m, Replaces: true}})[0])
}

func TestSilentReplacementCancelsTheWakeUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixtureWithVersions(t)
		go f.runner.Run(t.Context())
		f.replace()
		m := message.Message{
			Key: key, ID: f.ids[0] + 1, Prev: f.ids[0], Expires: time.Now().Add(time.Hour),
			Meta: &message.Meta{Name: "likes", Wake: message.WakesNever},
		}
		f.must(f.store.Append(t.Context(), []store.Entry{{Message: m, Replaces: true}})[0])
		f.expectAfter(2 * delay)
	})
}
