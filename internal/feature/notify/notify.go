// Package notify contains the code that its subpackages share: batched reads of messages, the
// stored results of notifications, and a log of errors. Together, the subpackages notify a user's
// phones and browsers of a message that the user has not acknowledged by its deadline. Each
// subpackage imports only the subpackages that follow it in this list:
//
//	wake      deadlines, and the decision to wake users
//	send      one job for each device, its attempts and its retries
//	audience  which users a key wakes, and whether a device may still be notified
//	devices   browsers, phones and their routes
//	provider  the protocols of APNs, FCM and Expo; package webpush adds that of browsers
//
// # From a deadline to a phone
//
//  1. The key's owner stores the deadline no later than the message (wake/deadlines.go). The leader
//     does all further steps.
//  2. When a page of deadlines is due, the leader reads the members of all its keys together
//     (wake/page.go). A key with many members becomes bulk work, and is read in pages
//     (wake/large.go).
//  3. The leader decides whom to wake (wake/decision.go). It stores the decision first, so that a
//     repeat has the same result, and then the event for the backend (wake/save.go). If the owner
//     of a personal inbox is not woken, it stores the reason (wake/skips.go).
//  4. Each device gets a job in the queue of its app or push service (send/enqueue.go). A job that
//     replaces a waiting job takes over its messages (send/state.go).
//  5. A job holds only IDs. Each attempt reads the device, the position and the message again, and
//     decides what the device shows (send/choice.go). So bans, acknowledgements and deletions need
//     not find the jobs that they cancel.
//  6. Just before the request leaves, the leader confirms that the user has not been removed
//     (send/confirm.go).
//  7. The job ends, or is stored again for a retry. The answer is kept for gopush why
//     (send/answer.go).
//
// The jobs of a page share their round trips. The data that all of them need is read first. Each
// job then runs in its own goroutine, and [Combine] joins their further reads, so a slow hook or
// phone delays only its own job.
package notify

import (
	"log/slog"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
)

// An ErrorLog counts the errors that delay notifications, and logs at most one a minute.
type ErrorLog struct {
	Log      *slog.Logger
	Count    atomic.Int64
	throttle pace.Throttle
}

// Add counts err, and may log it with the given text.
func (l *ErrorLog) Add(text string, err error) {
	l.Count.Add(1)
	if l.throttle.Allow(time.Minute) {
		l.Log.Warn(text, "err", err)
	}
}
