package redis

import (
	"context"
	"strconv"
)

// smallStreamNode is the recommended value of stream-node-max-bytes for a Redis on which
// lua/compact.lua cannot work.
const smallStreamNode = 512

// WastesMemory reports whether Redis reserves much more memory for a key than a few messages need.
// This is checked only once, when the store is opened.
func (m *monitor) WastesMemory() bool { return m.wastesMemory }

// isCopyRefused reports whether Redis says that its user may not run COPY, or that there is no such
// command.
func (m *monitor) isCopyRefused(ctx context.Context) bool {
	name := m.keyspace.formatName()
	allowed, err := m.redis.runUnchecked(ctx, mayCopyScript, name).AsInt64()
	return err == nil && allowed == 0
}

// hasSmallStreamNodes reports whether stream-node-max-bytes is known to be at most smallStreamNode
// on all servers.
func (m *monitor) hasSmallStreamNodes(ctx context.Context) bool {
	const setting = "stream-node-max-bytes"
	for _, node := range m.pool.Nodes() {
		// If the server hides its settings, the size is 0, which also stands for "no limit".
		settings, _ := node.Do(ctx, node.B().ConfigGet().Parameter(setting).Build()).AsStrMap()
		if size, _ := strconv.Atoi(settings[setting]); size == 0 || size > smallStreamNode {
			return false
		}
	}
	return true
}
