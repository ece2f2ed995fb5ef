package link

import "fmt"

// The number of a key's subscribers can change very often, and only the latest number matters. So
// while a COUNT or PCOUNT command is still queued, a new number overwrites its digits:
//
//	queue:  … COUNT news 0000000041 …
//	                     └────────┘ dialledConn.counts has this slice of the queue's memory
//
// That ends when the writer takes the queue (markTaken), or another command follows (sealCount).

// countDigits is the number of digits of a subscriber count on the wire. It is fixed so that a
// queued count can be overwritten in place.
const countDigits = 10

func (l *Link) sendCount(name, key string, n int) {
	if d := l.current.Load(); d != nil {
		d.sendCount(name, key, n)
	}
}

// sendCount queues a COUNT or PCOUNT command, or overwrites the number in one that is still queued.
func (d *dialledConn) sendCount(name, key string, n int) {
	const maxCount = 9_999_999_999 // the largest number with countDigits digits
	digits := fmt.Sprintf("%0*d", countDigits, min(max(n, 0), maxCount))
	if !d.lockQueue() {
		return
	}
	defer d.queue.unlockAndWake()

	target := targetOf(name, key)
	if at := d.counts[target]; at != nil {
		copy(at, digits)
		return
	}
	d.queue.addWords(commandFrame, name, key, digits)

	// addWords keeps a frame in one piece, so the queue now ends with the digits and a CRLF.
	end := len(d.queue.tail.bytes) - len(crlf)
	d.counts[target] = d.queue.tail.bytes[end-countDigits : end]
}

// sealCount keeps a queued count for target from being overwritten, because another command is
// about to follow it. In the sequence COUNT 1, UNFOLLOW, FOLLOW, COUNT 2, the 2 must not overtake
// the FOLLOW. A needless call only costs one more COUNT. The caller must hold queue.mu.
func (d *dialledConn) sealCount(target followTarget) { delete(d.counts, target) }
