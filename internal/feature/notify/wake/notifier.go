package wake

import (
	"context"
	"fmt"
	"time"
)

// A Notifier wakes users without the backend, for example by Web Push. Its methods are called
// concurrently. The user "" stands for the clients without a user.
//
// The contexts have no deadline, because the work grows with the number of users. A Notifier must
// limit the time of each call of the store itself.
type Notifier interface {
	// IsOn reports whether the notifier is in use. The result may change, and must not block.
	IsOn() bool

	// Users returns the users whom key wakes even if they have no position in it, in any order and
	// possibly with duplicates. It is called for every key with a due deadline, so it must be cheap.
	Users(ctx context.Context, key string) ([]string, error)

	// Notify durably queues notifications about messages of key. One call has all the notifications
	// of the key that are due, so that the notifier needs to read its subscriptions only once.
	//
	// Notify must not wait until they are delivered, because that would delay all other deadlines.
	// It is called again after a failure or a crash. The notifier reports the receivers' answers
	// with Service.AddResults, passing Notification.Message.
	Notify(ctx context.Context, key string, notifications []Notification) error
}

// A Notification asks a Notifier to wake users for the messages with IDs from Message to Last.
type Notification struct {
	Message, Last int64
	Time          time.Time     // when the wake-up was decided; the same if the notification is repeated
	Expires       time.Time     // when the first of the messages expires
	Keep          time.Duration // the value for Result.Keep
	Users         []string
}

// maxNotifyCalls is the maximum number of concurrent calls of Notify for one group of keys. The
// calls are concurrent so that the store can commit their writes together.
const maxNotifyCalls = 128

// notify passes the wake-ups of one key to the notifier.
func (s *Service) notify(ctx context.Context, key string, wakeUps []*wakeUp) error {
	var all []Notification
	keep := retentionOf(wakeUps)
	for _, w := range wakeUps {
		if len(w.notified) > 0 {
			all = append(all, Notification{Message: w.Message, Last: w.Last, Time: w.Time, Expires: w.expires, Keep: keep, Users: w.notified})
		}
	}
	if len(all) == 0 || !s.hasNotifier() {
		return nil
	}
	if err := s.notifier.Notify(ctx, key, all); err != nil {
		return fmt.Errorf("queue notifications for %q: %w", key, err)
	}
	return nil
}
