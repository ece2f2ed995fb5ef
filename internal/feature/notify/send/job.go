package send

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/store"
)

// A span is a range of message IDs. First is a message that was not acknowledged in time.
type span struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// A job is a notification that is still to be sent to one device. It holds neither the message nor the
// endpoint, so deleting either of them cancels it.
type job struct {
	Key        string     `json:"key"`
	Device     devices.ID `json:"subscription"`
	PhoneSince int64      `json:"phone_since,omitempty"` // see audience.Target
	span                  // the messages that the wake-up covers
	Created    time.Time  `json:"created"`
	// Expires is when the message expires that the job was last going to show.
	Expires  time.Time     `json:"expires"`
	Failures int           `json:"failures,omitempty"`
	Keep     time.Duration `json:"keep,omitempty"` // see Notification
	// IsShort is set when the push service has found the whole notification too large.
	IsShort bool `json:"omits_msg,omitempty"`
	// IsBadge means that the job only updates the badge. First then orders such jobs.
	IsBadge bool `json:"is_badge,omitempty"`
	// IsReopened means that the job was done, but its receipt has reported a failure.
	IsReopened bool `json:"is_reopened,omitempty"`

	// Nodes before 0.6.0 ignore the following fields.

	// Replaced has the messages of the waiting jobs that this one has replaced, the newest first. The
	// job shows one of them if none of its own is left.
	Replaced []span  `json:"replaced,omitempty"`
	Refused  []int64 `json:"refused,omitempty"` // the messages whose notifications the service has refused
	IsBulk   bool    `json:"is_bulk,omitempty"`
	IsSmall  bool    `json:"is_small,omitempty"`  // see Notification
	HasMarks bool    `json:"has_marks,omitempty"` // all nodes set message.Meta.Wake
	Subject  string  `json:"subject,omitempty"`   // see Notification
}

// jobGrace is how long a job outlives its message. Its next attempt may find another message, or a later
// version, that expires later.
const jobGrace = 7 * 24 * time.Hour

// item returns j as an item of a queue.
func (j *job) item(q *queue, due time.Time) store.Item {
	it := store.Item{Set: q.set, Expires: j.Expires}
	if j.IsBulk { // With the key first, a page reads neighbouring data.
		at := jobs.BulkTime(due)
		if j.IsSmall {
			at = jobs.SmallBulkTime(due)
		}
		it.Name = fmt.Sprintf("%s %s %s %d", jobs.HexMillis.Prefix(at), j.Key, j.Device, j.First)
	} else {
		it.Name = fmt.Sprintf("%s %s %d %s", jobs.HexMillis.Prefix(due), j.Device, j.First, j.Key)
	}
	it.Value, _ = json.Marshal(j) // A job can always be encoded.
	if !j.IsBadge && !j.Expires.IsZero() {
		it.Expires = j.Expires.Add(jobGrace)
	}
	return it
}

func (j *job) target() audience.Target {
	return audience.Target{Ref: devices.Ref{Key: j.Key, ID: j.Device}, PhoneSince: j.PhoneSince, Decided: j.Created}
}

// spans returns the ranges of all messages that j may show, in the order in which it tries them.
func (j *job) spans() []span { return append([]span{j.span}, j.Replaced...) }

// maxReplaced limits job.Replaced. Beyond it, the oldest spans are joined.
const maxReplaced = 8

// replace adds the spans of older jobs to j. Copies of j are not affected.
func (j *job) replace(older []span) {
	all := slices.Concat(j.Replaced, older)
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(b.First, a.First) })
	all = slices.Compact(all)
	for last := len(all) - 1; last >= maxReplaced; last-- {
		all[last-1] = span{all[last].First, max(all[last].Last, all[last-1].Last)}
		all = all[:last]
	}
	j.Replaced = all
}

// firstDue returns when the first attempt of j is due. A repeated wake-up gets the same time, and
// so overwrites its waiting jobs.
//
// The time is a little before that of the wake-up, by an amount that shuffles the jobs. If a room
// is woken again before all its jobs are done, the rest are replaced. In a fixed order, that would
// always be the jobs of the same members, who would never be notified.
func (j *job) firstDue() time.Time {
	if j.IsBulk { // See takeOver for such jobs.
		return j.Created
	}
	hash := sha256.Sum256(fmt.Append(nil, j.Device, j.First))
	return j.Created.Add(-time.Duration(hash[0]) * time.Millisecond)
}
