package measure

import "fmt"

// Tally compares the messages that the subscribers received with those they should have received.
type Tally struct {
	Received   int `json:"received"` // messages, including duplicates
	Lost       int `json:"lost"`     // messages that never arrived
	Duplicated int `json:"doubled"`  // messages that arrived again
	// messages that arrived after a later message, or with an ID that did not increase
	OutOfOrder int `json:"out_of_order"`
	Closed     int `json:"closed"` // connections that closed unexpectedly
}

// Err returns nil if every message arrived exactly once and in order, and no connection closed
// unexpectedly. Otherwise it returns an error with the counts that wraps ErrFailed.
func (t Tally) Err() error {
	if t.Lost+t.Duplicated+t.OutOfOrder+t.Closed == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d lost, %d doubled, %d out of order, %d connections closed",
		ErrFailed, t.Lost, t.Duplicated, t.OutOfOrder, t.Closed)
}

func (t *Tally) add(u Tally) {
	t.Received += u.Received
	t.Lost += u.Lost
	t.Duplicated += u.Duplicated
	t.OutOfOrder += u.OutOfOrder
	t.Closed += u.Closed
}

// sequenceTracker follows one subscriber's progress through the expected sequence 1, 2, 3, ….
type sequenceTracker struct {
	last    int64              // highest sequence number seen
	lastID  int64              // highest message ID seen; 0 if the protocol has none
	missing map[int64]struct{} // skipped sequence numbers that have not arrived since; may be nil
}

// record records a message and reports whether it arrived for the first time.
func (t *sequenceTracker) record(a receivedMessage, tally *Tally) bool {
	tally.Received++
	_, missed := t.missing[a.seq]
	if a.seq <= t.last && !missed {
		tally.Duplicated++
		t.lastID = max(t.lastID, a.id) // The next request must not fetch this duplicate again.
		return false
	}
	if missed || a.id > 0 && a.id <= t.lastID {
		tally.OutOfOrder++
	}
	delete(t.missing, a.seq)
	t.markMissing(a.seq)
	t.last, t.lastID = max(t.last, a.seq), max(t.lastID, a.id)
	return true
}

// markMissing marks the sequence numbers between t.last and seq as missing.
func (t *sequenceTracker) markMissing(seq int64) {
	for skipped := t.last + 1; skipped < seq; skipped++ {
		if t.missing == nil {
			t.missing = map[int64]struct{}{}
		}
		t.missing[skipped] = struct{}{}
	}
}

// countLost adds the number of messages that never arrived to tally.Lost. The parameter "last" is
// the sequence number of the last pushed message.
func (t *sequenceTracker) countLost(last int64, tally *Tally) {
	tally.Lost += len(t.missing) + int(max(0, last-t.last))
}
