package why

import "time"

const unfinishedErasureAdvice = `Unless "gopush user status" says that the erasure is pending, repeat it with "gopush user erase". ` +
	"That also bans the user and deletes newer data, so if the user has returned, delete only this message."

// precedesErasure reports whether m was pushed before an erasure that began at the given time, or
// in the same millisecond. IDs can be a few seconds ahead of the clock, so the result may be false
// for the last messages before the erasure. A tolerance would instead count the first messages of a
// user who has returned.
func (m *target) precedesErasure(began time.Time) bool {
	return !m.pushed.Truncate(time.Millisecond).After(began)
}

// wasOwnerErasedAfter reports whether an erasure should have deleted m with its key.
func (f *Facts) wasOwnerErasedAfter(m *target) bool {
	return m.precedesErasure(f.OwnerErasedAt)
}

// explainErasure explains the absence of a message for which wasOwnerErasedAfter is true.
func (f *Facts) explainErasure() string {
	return "It was deleted when the user was erased on " + FormatMoment(f.OwnerErasedAt) + ", unless it had expired before."
}

// describeUnfinishedErasure returns a sentence and advice if m has outlasted the erasure of the
// key's owner.
func (f *Facts) describeUnfinishedErasure(m *target) (text, advice string) {
	if m.stored == nil || !f.wasOwnerErasedAfter(m) {
		return "", ""
	}
	return " The erasure that began on " + FormatMoment(f.OwnerErasedAt) + " has not finished, because this message is still stored.", unfinishedErasureAdvice
}
