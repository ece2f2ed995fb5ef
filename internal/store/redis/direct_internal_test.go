package redis

import "gopush/internal/base/quietconn"

// HasDirectConn reports whether the direct connection of s is open at both ends, and is not stale.
func HasDirectConn(s *Store) bool {
	d := &s.messageStore.redis.pool.direct
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.client != nil && !d.isStale.Load() && quietconn.IsIdle(d.socket.Load().Conn)
}
