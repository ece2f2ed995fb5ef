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
