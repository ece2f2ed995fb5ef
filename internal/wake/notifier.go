package wake

import (
	"context"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/parallel"
)

// A Notifier wakes users without the backend, for example by Web Push. Its methods are called
// concurrently. The user "" stands for the clients without a user.
type Notifier interface {
	// Users returns the users that have a subscription for key, in any order and possibly with
	// duplicates. It is called for every key with a due deadline, so it should cost only one cheap
	// read.
	Users(ctx context.Context, key string) ([]string, error)

	// Notify durably queues notifications about m for the given users. Only the fields Key, ID and
	// Expires of m are set. The notifications also cover the later messages up to the ID "last".
	//
	// Notify must not wait until they are delivered, because that would delay all other deadlines.
	// It is called again after a failure or a crash. The notifier reports the receivers' answers
	// with Service.AddResults, passing the ID of m.
	Notify(ctx context.Context, m *message.Message, last int64, users []string) error
}

// maxNotifyCalls is the maximum number of concurrent calls of Notify for one group of keys. The
// calls are concurrent so that the store can commit their writes together.
const maxNotifyCalls = 128

// notify calls Notifier.Notify for each wake-up, with those of its users that the notifier can
// reach.
func (s *Service) notify(ctx context.Context, wakeUps []*wakeUp) error {
	return parallel.Each(len(wakeUps), maxNotifyCalls, func(i int) error {
		w := wakeUps[i]
		if err := s.notifier.Notify(ctx, &message.Message{Key: w.Key, ID: w.Message, Expires: w.expires}, w.Last, w.subscribers); err != nil {
			return fmt.Errorf("queue notifications for %q: %w", w.Key, err)
		}
		return nil
	})
}
