package redis

import "context"

// RefreshSettings reads the settings of Redis now, as the store does periodically.
func (s *Store) RefreshSettings(ctx context.Context) { s.refreshSettings(ctx) }
