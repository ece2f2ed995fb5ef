package proof

import (
	"net/http"
	"slices"
	"time"
)

// checkStreamWithLosses is like checkStream for a run that loses stored data. Every reader must get
// the acknowledged appends from the first one on, without a hole. It may lack the last ones only if
// it learns that, and only if the store has lost data during the life of the stream.
func checkStreamWithLosses(s *streamLog, l *Ledger, report *Report) {
	c := newStreamChecker(s, nil, report)
	hasLost := func(before time.Duration) bool { return l.restoredBetween(s.startedAt, before) }
	if r := s.refusal; r != nil && (!hasLost(r.at) || r.status != http.StatusNotFound && r.status != http.StatusConflict) {
		c.addFinding(WrongAnswer, "it was created at %.3f s, and its writer was refused: %v", s.startedAt.Seconds(), r.err)
	}
	for _, at := range s.repairedAt {
		report.Checks["repairs of streams"]++
		if !hasLost(at) {
			c.addFinding(Lost, "its producer had to repeat acknowledged appends at %.3f s", at.Seconds())
		}
	}
	for _, r := range s.readers {
		c.countReader(r)
		switch missing, ok := c.checkPrefix(r); {
		case !ok:
		case r.knowsOfLoss() && hasLost(r.stoppedAt):
			report.GapNotices[r.protocol()]++
		case r.knowsOfLoss():
			c.addFinding(FalseGap, "it was created at %.3f s, and %s ended at %.3f s with the status %d and the reason %q",
				s.startedAt.Seconds(), r.protocol(), r.stoppedAt.Seconds(), r.status, r.closedReason)
		case !r.ended:
			c.addFinding(NotReceiving, "%s did not reach the end; its last request ended with %v", r.protocol(), r.lastErr)
		case missing != nil:
			c.addFinding(UnreportedGap, "%s got a normal end before %v", r.protocol(), missing)
		}
	}
}

// checkPrefix reports whether the reader has got the acknowledged appends once and in order, as far
// as it has read. It returns the first one that the reader lacks, or nil.
func (c *streamChecker) checkPrefix(r *streamReader) (missing *streamAppend, ok bool) {
	var want []string
	for _, a := range c.appends[0] {
		if a.acked {
			want = append(want, a.chunks...)
		}
	}
	for i, chunk := range r.chunks {
		switch a := c.appendOf[chunk]; {
		case a == nil:
			c.addFinding(Corrupted, "%s got %.40q, which was never appended", r.protocol(), chunk)
			return nil, false
		case slices.Contains(r.chunks[:i], chunk):
			c.addFinding(Duplicated, "%s got %v twice", r.protocol(), a)
			return nil, false
		case !a.acked: // An append with an unknown outcome may be stored at any later time.
		case chunk != want[0]:
			c.addFinding(UnreportedGap, "%s got %v instead of %v", r.protocol(), a, c.appendOf[want[0]])
			return nil, false
		default:
			want = want[1:]
		}
	}
	if len(want) == 0 {
		return nil, true
	}
	return c.appendOf[want[0]], true
}
