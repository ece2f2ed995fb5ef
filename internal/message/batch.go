package message

// BatchOverhead is the number of bytes that is added to the payload size of each message when a
// batch read checks its byte limit. The byte limit therefore also bounds the number of empty
// messages.
const BatchOverhead = 128

// RangeQuery asks for the unexpired messages of a key with From <= ID <= To. If they exceed a
// limit, only the first messages are returned.
type RangeQuery struct {
	Key      string
	From, To int64
	Reverse  bool // return the newest message first
	Limit    int  // maximum number of messages; must be positive
	// MaxBytes limits the total size of the messages, including BatchOverhead for each. Even the
	// first message is left out if it exceeds the limit.
	MaxBytes int
}

// Excerpt is the result of a RangeQuery.
type Excerpt struct {
	Messages []Message // the first messages of the range, without omissions
	// Complete means that the range has no further messages. If it is false, there may be more,
	// even if no limit was reached.
	Complete bool
}

// GroupResult is the result of one GroupRead of a batch.
type GroupResult struct {
	Messages []Message
	// NeedsSingleRead means that nothing was delivered, and that the caller must repeat the read
	// outside a batch. A store sets it if the messages exceed GroupRead.MaxBytes.
	NeedsSingleRead bool
	Err             error
}
