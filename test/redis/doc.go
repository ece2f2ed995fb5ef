// Package redis tests the Redis commands of a node with Redis libraries and tools. Many tests also
// run against a real redis-server, to compare the replies.
package redis
