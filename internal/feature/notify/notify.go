// Package notify has what the packages on the way from a deadline to a device share. Each of them
// imports only those below it:
//
//	wake      deadlines, and the decision to wake users
//	send      one job for each device, its attempts and its retries
//	audience  whom a key wakes, and whether a device may still be notified
//	devices   browsers, phones and their routes
//	provider  the protocols of APNs, FCM and Expo; package webpush adds that of browsers
package notify

import (
	"log/slog"
	"sync/atomic"
	"time"

	"gopush/internal/base/pace"
)

// A Notification asks for the devices of users to be notified of the messages from Message to Last.
type Notification struct {
	Key           string
	Message, Last int64
	Time          time.Time     // when the wake-up was decided; the same if the notification is repeated
	Expires       time.Time     // when the first of the messages expires
	Keep          time.Duration // the value for Result.Keep
	Users         []string      // the user "" stands for the clients without a user
	HasBrowsers   bool          // browsers have subscriptions for the key
	IsBulk        bool          // other notifications must not wait for this one
}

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
