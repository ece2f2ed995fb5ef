package outbox_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"gopush/internal/feature/outbox"
	"gopush/internal/message"
)

// freezeInFirstPush makes the relay's clock jump during its first call of Publish.
func freezeInFirstPush(cfg *outbox.Config, meanwhile func()) {
	var frozenFor time.Duration
	publish := cfg.Publish
	cfg.Now = func() time.Time { return time.Now().Add(frozenFor) }
	cfg.Publish = func(ctx context.Context, pushes []message.Push) []message.Result {
		if frozenFor == 0 {
			frozenFor = time.Minute
			meanwhile()
		}
		return publish(ctx, pushes)
	}
}

// awaitRows waits until the table is empty, and r has finished the rows that it had read.
func (a *app) awaitRows(r *relay) {
	a.t.Helper()
	a.waitUntilEmpty()
	if err := r.AwaitRows(a.t.Context()); err != nil {
		a.t.Fatal(err)
	}
}

func TestSlowPushCausesNoFurtherCallsOfTheStore(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('k', 'text')")
	a.startRelay(func(cfg *outbox.Config) {
		freezeInFirstPush(cfg, func() {})
		cfg.ErasedAt = func(context.Context, string) (time.Time, error) {
			t.Error("the relay asks for erasures, although the row is still in the table")
			return cfg.Now(), nil
		}
	})
	a.waitUntilEmpty()
	a.expect("k", "text")
}

func TestFrozenRelayRetractsSchedulesOfAnErasedUser(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.schedule('erased', 'text', now() + '1 day')")
	var pushed recorder
	var retracted [][]byte
	r := a.startRelay(func(cfg *outbox.Config) {
		cfg.Publish = func(_ context.Context, pushes []message.Push) []message.Result {
			return []message.Result{{Err: pushed.record(pushes[0])}}
		}
		freezeInFirstPush(cfg, func() { a.exec("DELETE FROM gopush.outbox") })
		cfg.ErasedAt = func(context.Context, string) (time.Time, error) { return cfg.Now(), nil }
		cfg.Retract = func(_ context.Context, _ string, idemKeys [][]byte) error {
			retracted = idemKeys
			return nil
		}
	})
	a.awaitRows(r)
	if want := pushed.all()[0].IdemKey; len(retracted) != 1 || !slices.Equal(retracted[0], want) {
		t.Errorf("the relay has retracted %x, want %x", retracted, want)
	}
}

func TestFrozenRelayPushesNoWithdrawnRow(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	// The unstored message makes the relay leave all rows but the first for a second call.
	a.exec(`SELECT gopush.push('k', 'first'), gopush.push('k', 'unstored', '0 s'),
		gopush.schedule('k', 'gone', now()), gopush.push('k', 'gone'), gopush.push('k', 'last')`)
	var pushed recorder
	a.startRelay(func(cfg *outbox.Config) {
		cfg.Publish = a.failing(pushed.record)
		freezeInFirstPush(cfg, func() { a.exec("DELETE FROM gopush.outbox WHERE payload = 'gone'") })
	})
	a.waitUntilEmpty()
	if got, want := pushed.payloads(), []string{"first", "unstored", "last"}; !slices.Equal(got, want) {
		t.Errorf("the relay has pushed %q, want %q", got, want)
	}
}

func TestFrozenRelayLeavesNoMessageOfAnErasedUser(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push(key, 'text') FROM unnest('{erased,returned,untouched}'::text[]) key")
	erasedAt := map[string]time.Time{"returned": time.Now().Add(-time.Hour)}
	r := a.startRelay(func(cfg *outbox.Config) {
		freezeInFirstPush(cfg, func() {
			erasedAt["erased"] = cfg.Now()
			a.exec("DELETE FROM gopush.outbox") // The next leader deletes the other rows.
			a.hub.Publish(t.Context(), []message.Push{{Key: "erased", Payload: []byte("new"), Expire: time.Hour}})
		})
		cfg.ErasedAt = func(_ context.Context, key string) (time.Time, error) { return erasedAt[key], nil }
		isConnected := false
		cfg.Delete = func(ctx context.Context, key string, ids ...int64) (int, error) {
			if !isConnected {
				isConnected = true
				return 0, message.ErrUnreachable
			}
			return a.store.Delete(ctx, key, ids...)
		}
	})
	a.awaitRows(r)
	a.expect("erased", "new")
	a.expect("returned", "text")
	a.expect("untouched", "text")
}

func TestFrozenRelayDeletesAMessageWhoseResultWasLost(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('erased', 'text')")
	r := a.startRelay(func(cfg *outbox.Config) {
		cfg.Publish = func(ctx context.Context, pushes []message.Push) []message.Result {
			if results := a.hub.Publish(ctx, pushes); results[0].Duplicate {
				return results
			}
			return []message.Result{{Err: message.ErrUnknown}}
		}
		freezeInFirstPush(cfg, func() { a.exec("DELETE FROM gopush.outbox") })
		cfg.ErasedAt = func(context.Context, string) (time.Time, error) { return cfg.Now(), nil }
	})
	a.awaitRows(r)
	a.expect("erased")
}
