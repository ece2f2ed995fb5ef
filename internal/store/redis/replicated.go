package redis

import (
	"context"
	"fmt"
)

// AwaitReplicas implements store.Replicated.
func (s *Store) AwaitReplicas(ctx context.Context, key string) error {
	if s.cfg.WaitReplicas == 0 {
		return nil
	}
	// The result of the read is not needed. readDurable sends it with a dummy write and a WAIT,
	// which together wait for everything that the master has written so far.
	stream := s.name(streamKind, key)
	if _, err := s.readDurable(ctx, stream, s.client.B().Xlen().Key(stream).Build()); err != nil {
		return fmt.Errorf("wait for the replicas of %q: %w", key, err)
	}
	return nil
}
