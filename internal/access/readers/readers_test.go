package readers_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/readers"
	"gopush/internal/base/sleep"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// slowItems is a store whose writes take the given time.
type slowItems struct {
	store.Items
	delay time.Duration
}

func (s slowItems) PutItems(ctx context.Context, items []store.Item) error {
	if err := sleep.For(ctx, s.delay); err != nil {
		return err
	}
	return s.Items.PutItems(ctx, items)
}

func TestStoppingNodeSavesItsSettingsUnlessTheStoreHangs(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration]error{time.Second: store.ErrIncompatible, time.Hour: nil} {
		synctest.Test(t, func(t *testing.T) {
			s := memory.New(memory.Config{})
			defer s.Close()
			stopped, stop := context.WithCancel(t.Context())
			stop()

			readers.NewLog(readers.Settings{NeedsToken: true}, slowItems{s, delay}, slog.New(slog.DiscardHandler)).Run(stopped)
			if err := readers.CheckWasOpen(t.Context(), s); !errors.Is(err, want) {
				t.Errorf("if a write takes %v, CheckWasOpen = %v, want %v", delay, err, want)
			}
		})
	}
}
