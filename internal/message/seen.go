package message

import "math"

// Seen returns the ID by which a message is stored that its receiver has seen with the ID mid. It is mid, but where a comet process of gopush-cluster has
// delivered the message: the IDs of those are no multiples of MidStep, and such a message is stored with the next one that is.
//
// Use Seen only where comet processes can exist. Elsewhere, a program that asks for the messages
// after an ID minus 1 expects to get the message with that ID, which the rounding would skip.
func Seen(mid int64) int64 {
	if mid > math.MaxInt64-MidStep {
		return mid
	}
	return (mid + MidStep - 1) &^ (MidStep - 1)
}
