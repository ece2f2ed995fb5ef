package stores

import (
	"context"
	"errors"
	"testing"

	"gopush/internal/access/fingerprints"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/storetest"
)

// newServer is a shared store that no node has used.
type newServer struct{ store.Shared }

func (newServer) Identity() string                  { return "identity" }
func (newServer) CheckWrites(context.Context) error { return nil }

func TestStoreThatAnotherEnvironmentClaimsDuringTheStartIsRefused(t *testing.T) {
	t.Parallel()
	shared := newServer{storetest.Share(memory.New(memory.Config{}))}
	staging := fingerprints.Node{Secrets: []string{"staging-0123456789"}}
	production := fingerprints.Node{Secrets: []string{"production-0123456789"}}
	o := Opener{
		Driver:  Driver{open: func() (store.Backend, error) { return shared, nil }, Server: &Server{node: staging}},
		Prepare: func(ctx context.Context, _ store.Backend) error { return production.Admit(ctx, shared) },
	}
	if err := o.Run(t.Context()); !errors.Is(err, store.ErrIncompatible) {
		t.Errorf("Run = %v, want a refusal", err)
	}
}
