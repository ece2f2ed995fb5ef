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

// A span is the range of message IDs that one wake-up covers, including both ends. First is the
// message whose deadline has passed without an acknowledgement.
type span struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// A job is a notification that is still to be sent to one device. It holds neither the message nor
// the endpoint, so deleting either of them cancels it.
type job struct {
	Key        string     `json:"key"`
	Device     devices.ID `json:"subscription"`
	PhoneSince int64      `json:"phone_since,omitempty"` // see audience.Target
	span                  // the messages that the wake-up covers
	Created    time.Time  `json:"created"`
	// Expires is the expiry time of the message to show. Each attempt that finds a message updates
	// it.
	Expires  time.Time     `json:"expires"`
	Failures int           `json:"failures,omitempty"`
	Keep     time.Duration `json:"keep,omitempty"` // see Notification
	// IsShort is set when the push service has found the whole notification too large.
	IsShort bool `json:"omits_msg,omitempty"`
	// IsBadge means that the job only updates the number on the app's icon. It has no message, and
	// First is an ID made from the time of the update, so that a newer update replaces an older
	// one.
	IsBadge bool `json:"is_badge,omitempty"`
	// IsReopened means that Expo accepted the notification, but later reported a failure in its
	// receipt. The job is then tried again, although its progress item says that it is done.
	IsReopened bool `json:"is_reopened,omitempty"`

	// Replaced has the spans of the waiting jobs that this job has replaced, the newest first. If
	// no message of its own span needs a notification any more, the job shows one from these spans.
	Replaced []span  `json:"replaced,omitempty"`
	Refused  []int64 `json:"refused,omitempty"` // IDs of messages that the service has refused
	// The next three fields encode the priority; see priority.go.
	IsBulk  bool `json:"is_bulk,omitempty"`
	IsSmall bool `json:"is_small,omitempty"`
	IsHigh  bool `json:"is_high,omitempty"`
	// HasMarks means that message.Meta.Wake says which messages of the span should wake a user. It
	// may be false in old jobs.
	HasMarks bool   `json:"has_marks,omitempty"`
	Subject  string `json:"subject,omitempty"` // see Notification
	// Deadline and BurstEnd are those of the Notification. Both are 0 in old jobs.
	Deadline int64 `json:"due,omitempty"`
	BurstEnd int64 `json:"burst,omitempty"`
}

// jobGrace is how long a job stays in the store after its message has expired. The next attempt may
// still find another message to show, or a later version with a longer lifetime.
const jobGrace = 7 * 24 * time.Hour

// item returns the item that stores j in q, for an attempt at the given time.
func (j *job) item(q *queue, due time.Time) store.Item {
	it := store.Item{Set: q.set, Expires: j.Expires}
	at := jobs.HexMillis.Prefix(j.timeInLane(due))
	if j.IsBulk {
		// These names sort by key, so that the jobs of a page read neighbouring data in the store.
		it.Name = fmt.Sprintf("%s %s %s %d", at, j.Key, j.Device, j.First)
	} else {
		it.Name = fmt.Sprintf("%s %s %d %s", at, j.Device, j.First, j.Key)
	}
	it.Value, _ = json.Marshal(j) // A job can always be encoded.
	if !j.IsBadge && !j.Expires.IsZero() {
		it.Expires = j.Expires.Add(jobGrace)
	}
	return it
}

// recencyOf implements jobs.Queue.Recency with the ID of the job's message.
func recencyOf(it *store.Item) int64 {
	var ids span
	_ = json.Unmarshal(it.Value, &ids) // A damaged job is reported at its attempt.
	return ids.First
}

func (j *job) target() audience.Target {
	return audience.Target{Key: j.Key, ID: j.Device, PhoneSince: j.PhoneSince, Decided: j.Created}
}

// spans returns the ranges of all messages that j may show, in the order in which it tries them.
func (j *job) spans() []span { return append([]span{j.span}, j.Replaced...) }

// maxReplaced limits the length of job.Replaced. Beyond it, the oldest spans are merged into one.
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
// The time is up to 255 ms before that of the wake-up, by an amount that shuffles the devices. If a
// key is woken again before all its jobs are done, new jobs at the end of the queue replace the
// remaining ones. In a fixed order, the same members of a busy key would always remain, and would
// never be notified.
func (j *job) firstDue() time.Time {
	if j.IsBulk { // A bulk job inherits the place of the job that it replaces; see takeOver.
		return j.Created
	}
	hash := sha256.Sum256(fmt.Append(nil, j.Device, j.First))
	return j.Created.Add(-time.Duration(hash[0]) * time.Millisecond)
}
