package message

// MaxStreamBatchBytes returns the maximum size of a producer's append to a stream, for the given
// value of the setting max_message_bytes.
//
// The producer of the Durable Streams library sends a batch only when it has reached 1 MiB. The
// last piece of a batch may add another MiB, and so may the commas between small JSON values. A
// batch must be stored atomically, so it is one message, and the limit is raised to at least 3 MiB.
// A setting below 1 MiB is not raised.
func MaxStreamBatchBytes(maxMessageBytes int) int {
	const fullBatch = 1 << 20
	if maxMessageBytes < fullBatch {
		return maxMessageBytes
	}
	return max(maxMessageBytes, 3*fullBatch)
}
