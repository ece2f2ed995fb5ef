package message

// BatchOverhead is the number of bytes that a message counts for, beside its payload, in the byte
// limits of batch reads. These limits therefore also bound the number of empty messages.
const BatchOverhead = 128

// RangeQuery asks for the first unexpired messages of a key whose IDs are from From to To.
type RangeQuery struct {
	Key      string
	From, To int64
	Reverse  bool // newest first
	Limit    int  // maximum number of messages; must be positive
	// MaxBytes limits the total size, including BatchOverhead. It also applies to the first
	// message.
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
	TooLarge bool // nothing was delivered, because the messages exceed GroupRead.MaxBytes
	Err      error
}
