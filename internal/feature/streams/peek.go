package streams

import "context"

// Peek is like Read, but does not renew the stream's TTL.
func (s *Service) Peek(ctx context.Context, key string, offset int64, maxBytes int) (Page, error) {
	r, err := s.live(ctx, key)
	if err != nil {
		return Page{}, err
	}
	return s.readPage(ctx, key, &r, offset, maxBytes)
}
