package streams

import "context"

// ForgetErasedForks completes the erasure of a deleted stream after a crash. Such a stream keeps
// its data until its list of forks is empty. The function removes the listed forks that no longer
// exist, if isErased accepts their keys. Unlike pruneForks, it does not wait for maxCreationTime.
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
