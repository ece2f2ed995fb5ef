package registry_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"gopush/internal/cluster/registry"
)

func TestUnansweredRequestSaysWhyTheRegistryIsUnreachable(t *testing.T) {
	t.Parallel()
	health, reason := registry.NewHealth(slog.New(slog.DiscardHandler)), errors.New("no route")
	health.MarkDown(reason)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	err := registry.NewRequests(health).Register(ctx, new(registry.Registration), []byte("record"))
	if !errors.Is(err, context.Canceled) || !errors.Is(err, reason) {
		t.Errorf("Register() = %v, want %v and %v", err, context.Canceled, reason)
	}
}
