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
	cfg.Publish = func(ctx context.Context, pushes []message.Push) []message.Receipt {
		if frozenFor == 0 {
			frozenFor = time.Minute
			meanwhile()
		}
		return publish(ctx, pushes)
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
	a.startRelay(func(cfg *outbox.Config) {
		freezeInFirstPush(cfg, func() {
			erasedAt["erased"] = cfg.Now()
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
	a.waitUntilEmpty()
	a.expect("erased", "new")
	a.expect("returned", "text")
	a.expect("untouched", "text")
}

func TestFrozenRelayDeletesAMessageWhoseReceiptWasLost(t *testing.T) {
	t.Parallel()
	a := newApp(t)
	a.exec("SELECT gopush.push('erased', 'text')")
	r := a.startRelay(func(cfg *outbox.Config) {
		cfg.Publish = func(ctx context.Context, pushes []message.Push) []message.Receipt {
			if receipts := a.hub.Publish(ctx, pushes); receipts[0].Duplicate {
				return receipts
			}
			return []message.Receipt{{Err: message.ErrUnknown}}
		}
		freezeInFirstPush(cfg, func() { a.exec("DELETE FROM gopush.outbox") })
		cfg.ErasedAt = func(context.Context, string) (time.Time, error) { return cfg.Now(), nil }
	})
	a.waitUntilEmpty()
	if err := r.AwaitRows(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.expect("erased")
}
