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
//   - The progress item describes the newest job of a device for one key. An older job is dropped
//     if the newest job is done, or has taken over its messages. So a device gets one notification
//     for a key after an outage, and a repeated wake-up does not repeat the notification. In an
//     inbox, each subject has its own progress item.
//   - The pause item of a device exists until the time that its push service has given in
//     Retry-After. The device's jobs wait until then, or until the settings of its app change.

const stateSetPrefix = "webpush:state:"

// progressItem returns the progress item that names j as the newest job, without a value.
//
// Its version is 2×j.First, plus 1 if j is done. The store ignores a write with a lower version. So
// an older job cannot overwrite the item of a newer job, and "waiting" cannot overwrite "done".
func (j *job) progressItem(isDone bool) store.Item {
	it := store.Item{Set: stateSetPrefix + j.Device.Owner(), Name: j.Device.Hash() + j.Key, Version: 2 * j.First, Expires: j.Expires}
	if j.IsBadge {
		it.Name += "\x00"
	}
	if j.Subject != "" {
		// An inbox has one such item for each message. To save space, the item lasts only as long
		// as its wake-up can be repeated.
		it.Name += "\x00" + j.Subject
		it.Expires = time.Now().Add(notify.Retention)
	}
	if isDone {
		it.Version++
	}
	return it
}

// pauseItem returns the item that stops requests to a device until the given time. Its name has the
// fingerprint of the app's settings, so the item is no longer found when they change.
func pauseItem(id devices.ID, fingerprint string, until time.Time) store.Item {
	return store.Item{Set: stateSetPrefix + id.Owner(), Name: id.Hash() + fingerprint, Version: until.UnixMilli(), Expires: until}
}

func nameOf(it store.Item) store.ItemName { return store.ItemName{Set: it.Set, Name: it.Name} }

// waiting is the value of a progress item while its job is not done. Old items lack it.
type waiting struct {
	Spans   []span `json:"s"` // see job.spans
	Due     int64  `json:"d"` // of the first attempt, in Unix milliseconds
	IsBulk  bool   `json:"b,omitempty"`
	IsSmall bool   `json:"m,omitempty"`
	IsHigh  bool   `json:"h,omitempty"`
}

// waitingItem returns the progress item which says that j is queued for the given time.
func (j *job) waitingItem(due time.Time) store.Item {
	it := j.progressItem(false)
	// The item must outlast the message of j. Without the item, the replaced jobs would be sent
	// too, although j already shows their messages.
	if least := time.Now().Add(notify.Retention); len(j.Replaced) > 0 && !it.Expires.IsZero() && it.Expires.Before(least) {
		it.Expires = least
	}
	// The value can always be encoded.
	it.Value, _ = json.Marshal(waiting{j.spans(), due.UnixMilli(), j.IsBulk, j.IsSmall, j.IsHigh})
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

// takeOver lets the new job j replace the older job that waits for the same device and key, by
// adding that job's spans to j. The progress item describes the older job, and may be nil. takeOver
// returns when j is due.
func (j *job) takeOver(progress *store.Item) (due time.Time) {
	w, ok := decodeWaiting(progress)
	switch {
	case !ok || j.IsBadge || progress.Version > 2*j.First: // There is nothing to take over.
		return j.firstDue()
	case progress.Version == 2*j.First: // The wake-up is repeated, and must overwrite its job.
		j.replace(w.Spans[1:])
		j.setPriority(w.priority())
		return time.UnixMilli(w.Due)
	case j.priority() < w.priority():
		// j is in a slower lane, and would delay the messages of the waiting job. So both jobs
		// stay.
		return j.firstDue()
	}
	j.replace(w.Spans)
	if j.IsBulk {
		// j inherits the older job's place in the queue. Otherwise the last members of a large and
		// busy room would never have their turn.
		return time.UnixMilli(w.Due)
	}
	return j.firstDue()
}

// isObsolete reports whether a progress item, which may be nil, shows that j is done or replaced.
func (j *job) isObsolete(progress *store.Item) bool {
	if j.wasHurried(progress) {
		return true
	}
	if progress == nil || progress.Version <= j.progressItem(j.IsReopened).Version {
		return false
	}
	w, isWaiting := decodeWaiting(progress)
	if !isWaiting || j.IsBadge {
		return true
	}
	// A newer job is waiting. It replaces j only if it covers all messages of j.
	for _, own := range j.spans() {
		if !slices.ContainsFunc(w.Spans, func(s span) bool { return s.First <= own.First && own.Last <= s.Last }) {
			return false
		}
	}
	return true
}

// wasHurried reports whether a progress item, which may be nil, shows that Service.Hurry has moved
// j out of its bulk lane. That lane may have read j before the move.
func (j *job) wasHurried(progress *store.Item) bool {
	if !j.IsBulk || progress == nil || progress.Version != 2*j.First {
		return false
	}
	w, isWaiting := decodeWaiting(progress)
	return isWaiting && !w.IsBulk
}
