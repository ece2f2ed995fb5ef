package proof

import (
	"fmt"
	"slices"
)

// appendName is the name of the push protocol of streams in reports.
const appendName = "stream append"

// streamChecker checks the records of one stream.
type streamChecker struct {
	*streamLog
	topology *Topology
	report   *Report
	appendOf map[string]*streamAppend // the append of each chunk
}

// checkStream checks that a stream is closed, that it holds every acknowledged append once, whole
// and in order, and that every reader has received exactly its content and its end.
func checkStream(s *streamLog, t *Topology, report *Report) {
	c := newStreamChecker(s, t, report)
	if !s.final.ended {
		c.addFinding(NotClosed, "it has not ended; the close was acknowledged: %t; the last read failed with %v", s.closed, s.final.lastErr)
		return
	}
	c.checkContent(slices.Concat(s.appends[:]...))
	for _, r := range s.readers {
		c.checkReader(r)
	}
}

// newStreamChecker returns a checker for s, and counts the appends of s in the report.
func newStreamChecker(s *streamLog, t *Topology, report *Report) *streamChecker {
	c := &streamChecker{s, t, report, map[string]*streamAppend{}}
	for _, a := range slices.Concat(s.appends[:]...) {
		c.count(a)
		for _, chunk := range a.chunks {
			c.appendOf[chunk] = a
		}
	}
	return c
}

func (c *streamChecker) addFinding(v Violation, format string, args ...any) {
	c.report.addFinding(Finding{v, fmt.Sprintf("stream %q: ", c.name) + fmt.Sprintf(format, args...)})
}

func (c *streamChecker) count(a *streamAppend) {
	c.report.Pushes[appendName]++
	c.report.Attempts[appendName] += a.attempts
	c.report.Refused[appendName] += min(1, a.refusals)
	c.report.Unknown[appendName] += min(1, a.unknownOutcomes)
	if a.acked {
		c.report.Acknowledged[appendName]++
	}
}

func (c *streamChecker) countReader(r *streamReader) {
	c.report.Connections[r.protocol()] += r.requests
	c.report.Deliveries[r.protocol()] += len(r.chunks)
	c.report.Checks["readers against streams"]++
}

// checkContent compares the final content of the stream with the appends.
func (c *streamChecker) checkContent(appends []*streamAppend) {
	stored := map[*streamAppend]bool{}
	var latest *streamAppend // the append that began last, of those that have been found
	for rest := c.final.chunks; len(rest) > 0; {
		a := c.appendOf[rest[0]]
		switch {
		case a == nil:
			c.addFinding(Corrupted, "it holds %.40q, which no node should have accepted", rest[0])
			return
		case !slices.Equal(rest[:min(len(rest), len(a.chunks))], a.chunks):
			c.addFinding(Corrupted, "%v is not stored in one piece", a)
			return
		case stored[a]:
			c.addFinding(Duplicated, "%v is stored twice", a)
		case latest != nil && a.acked && a.ackedAt < latest.startedAt:
			c.addFinding(Reordered, "%v is stored after %v", a, latest)
		case latest == nil || a.startedAt > latest.startedAt:
			latest = a
		}
		stored[a], rest = true, rest[len(a.chunks):]
	}
	for _, a := range appends {
		c.report.Checks["appends against streams"]++
		if a.acked && !stored[a] {
			c.addFinding(Lost, "%v is not stored", a)
		}
	}
}

// checkReader compares what a reader has received with the final content of the stream.
func (c *streamChecker) checkReader(r *streamReader) {
	c.countReader(r)
	want := c.final.chunks
	for i, chunk := range r.chunks {
		switch a := c.appendOf[chunk]; {
		case len(want) > 0 && chunk == want[0]:
			want = want[1:]
		case a == nil:
			c.addFinding(Corrupted, "%s got %.40q, which no node should have accepted", r.protocol(), chunk)
			return
		case c.topology.VanishReason != "" && a.unknownOutcomes > 0:
			c.report.Allowed[Vanished]++ // The reader saw an attempt that a failover then undid.
		case slices.Contains(r.chunks[:i], chunk):
			c.addFinding(Duplicated, "%s got %v twice", r.protocol(), a)
			return
		case len(want) > 0:
			c.addFinding(UnreportedGap, "%s got %v instead of %v", r.protocol(), a, c.appendOf[want[0]])
			return
		default:
			c.addFinding(Corrupted, "%s got %v, which is not stored", r.protocol(), a)
			return
		}
	}
	switch {
	case !r.ended:
		c.addFinding(NotReceiving, "%s did not reach the end, and lacks %d chunks; its last request ended with %v", r.protocol(), len(want), r.lastErr)
	case len(want) > 0:
		c.addFinding(Lost, "%s got the end before %v", r.protocol(), c.appendOf[want[0]])
	}
}
