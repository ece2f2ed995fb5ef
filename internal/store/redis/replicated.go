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
	// Any read of the key will do, and its result is ignored. readDurable follows the read with a
	// dummy write and WAIT, and so waits until the replicas have all that the master has written.
	stream := s.name(streamKind, key)
	if _, err := s.readDurable(ctx, stream, s.client.B().Xlen().Key(stream).Build()); err != nil {
		return fmt.Errorf("wait for the replicas of %q: %w", key, err)
	}
	return nil
}
