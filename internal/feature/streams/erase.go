package streams

import "context"

// ForgetErasedForks is for a deleted stream whose erasure a crash has interrupted. It removes the
// entries without a fork from the stream's list at once, if isErased accepts their keys. The
// stream's data goes with its last entry. Otherwise it would stay until pruneForks is called.
func (s *Service) ForgetErasedForks(ctx context.Context, key string, isErased func(fork string) bool) error {
	r, id, err := s.head(ctx, key)
	if isNotFound(err) {
		return nil
	}
	if err != nil || !r.IsDeleted {
		return err
	}
	return s.removeAbsentForks(ctx, key, &r, id, func(f forkRef) bool { return isErased(f.key) })
}
