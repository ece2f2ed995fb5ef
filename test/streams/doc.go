// Package streams tests Durable Streams: the protocol's conformance suite, live readers, the writer
// timeout, stopping, access and limits.
package streams
