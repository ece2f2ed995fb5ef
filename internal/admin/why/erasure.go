package why

import "time"

const unfinishedErasureAdvice = `Unless the erasure is still in progress, repeat it with "gopush user erase".`

// wasOwnerErasedAfter reports whether an erasure should have deleted m with its personal key.
func (f *Facts) wasOwnerErasedAfter(m *target) bool {
	return m.pushed.Truncate(time.Millisecond).Before(f.OwnerErasedAt)
}

// addUnfinishedErasure extends an explanation and replaces its advice if m has outlasted the
// erasure of the key's owner. Otherwise it returns both unchanged.
func (f *Facts) addUnfinishedErasure(m *target, text, advice string) (string, string) {
	if m.stored == nil || !f.wasOwnerErasedAfter(m) {
		return text, advice
	}
	text += " The erasure that began on " + FormatMoment(f.OwnerErasedAt) + " has not finished, because this message is still stored."
	return text, unfinishedErasureAdvice
}
