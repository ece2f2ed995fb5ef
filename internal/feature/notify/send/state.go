package send

import (
	"encoding/json"
	"slices"
	"time"

	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/store"
)

// The jobs of one device coordinate through two more items in the store:
//
//   - The progress item of a device in a key has the version 2×First of its newest job, plus 1 once
//     that job is done. An older job is dropped if the newest one is done, or has taken over its
//     messages. So a device gets one notification for a key after an outage, and a repeated wake-up
//     does not repeat the notification. In an inbox, each subject has its own progress item.
//   - The pause item of a device exists until the time that its push service has given in
//     Retry-After. The device's jobs wait until then, or until the settings of its app change.

const stateSetPrefix = "webpush:state:"

func (j *job) progressItem(isDone bool) store.Item {
	it := store.Item{Set: stateSetPrefix + j.Device.Owner(), Name: j.Device.Hash() + j.Key, Version: 2 * j.First, Expires: j.Expires}
	if j.IsBadge {
		it.Name += "\x00"
	}
	if j.Subject != "" {
		// These items add up, so they last only as long as a wake-up can be repeated.
		it.Name += "\x00" + j.Subject
		it.Expires = time.Now().Add(notify.Retention)
	}
	if isDone {
		it.Version++
	}
	return it
}

func pauseItem(id devices.ID, fingerprint string, until time.Time) store.Item {
	return store.Item{Set: stateSetPrefix + id.Owner(), Name: id.Hash() + fingerprint, Version: until.UnixMilli(), Expires: until}
}

func nameOf(it store.Item) store.ItemName { return store.ItemName{Set: it.Set, Name: it.Name} }

// waiting is the value of a progress item while its job is not done. Nodes before 0.6.0 write none.
type waiting struct {
	Spans   []span `json:"s"` // see job.spans
	Due     int64  `json:"d"` // of the first attempt, in Unix milliseconds
	IsBulk  bool   `json:"b,omitempty"`
	IsSmall bool   `json:"m,omitempty"`
}

func (j *job) waitingItem(due time.Time) store.Item {
	it := j.progressItem(false)
	// The replaced jobs must not come back when the message of j expires, because j shows theirs.
	if least := time.Now().Add(notify.Retention); len(j.Replaced) > 0 && !it.Expires.IsZero() && it.Expires.Before(least) {
		it.Expires = least
	}
	it.Value, _ = json.Marshal(waiting{j.spans(), due.UnixMilli(), j.IsBulk, j.IsSmall}) // It can always be encoded.
	return it
}

// decodeWaiting decodes a progress item, which may be nil, and reports whether its job is waiting.
func decodeWaiting(progress *store.Item) (w waiting, ok bool) {
	if progress == nil {
		return w, false
	}
	err := json.Unmarshal(progress.Value, &w)
	return w, err == nil && len(w.Spans) > 0
}

// takeOver makes the new job j replace the waiting job that a progress item describes, if there is one.
// It returns when j is due.
func (j *job) takeOver(progress *store.Item) (due time.Time) {
	w, ok := decodeWaiting(progress)
	switch {
	case !ok || j.IsBadge || progress.Version > 2*j.First:
		return j.firstDue()
	case progress.Version == 2*j.First: // The wake-up is repeated, and must overwrite its job.
		j.replace(w.Spans[1:])
		j.IsBulk, j.IsSmall = w.IsBulk, w.IsSmall
		return time.UnixMilli(w.Due)
	case j.IsBulk && !w.IsBulk, j.IsBulk && !j.IsSmall && w.IsSmall:
		// The waiting job must not be put into a slower lane.
		return j.firstDue()
	}
	j.replace(w.Spans)
	if j.IsBulk {
		// The job keeps the place in the queue. Otherwise the last members of a large and busy room
		// would never have their turn.
		return time.UnixMilli(w.Due)
	}
	return j.firstDue()
}

// isObsolete reports whether a progress item, which may be nil, shows that j is done or replaced.
func (j *job) isObsolete(progress *store.Item) bool {
	if progress == nil || progress.Version <= j.progressItem(j.IsReopened).Version {
		return false
	}
	w, isWaiting := decodeWaiting(progress)
	if !isWaiting || j.IsBadge {
		return true
	}
	for _, own := range j.spans() {
		if !slices.ContainsFunc(w.Spans, func(s span) bool { return s.First <= own.First && own.Last <= s.Last }) {
			return false
		}
	}
	return true
}
