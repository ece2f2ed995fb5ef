package serving

import (
	"slices"
	"time"
)

const (
	periodMargin = 10 * time.Second // times that are closer than this belong to one period
	maxPeriods   = 100              // older periods are forgotten
)

// periods stores an ascending series of times compactly, by merging nearby times into intervals.
type periods []period

type period struct{ from, to time.Time }

// add adds a time that is not before the last one.
func (p *periods) add(t time.Time) {
	continuesLast := t.Sub(p.last()) < periodMargin // never true if p is empty
	if continuesLast {
		(*p)[len(*p)-1].to = t
		return
	}
	*p = append(*p, period{t, t})
	if len(*p) > maxPeriods {
		*p = (*p)[1:]
	}
}

// last returns the latest time, or the zero time.
func (p periods) last() time.Time {
	if len(p) == 0 {
		return time.Time{}
	}
	return p[len(p)-1].to
}

// isNear reports whether t is within periodMargin of a period.
func (p periods) isNear(t time.Time) bool {
	return slices.ContainsFunc(p, func(q period) bool { return q.from.Sub(t) < periodMargin && t.Sub(q.to) < periodMargin })
}
