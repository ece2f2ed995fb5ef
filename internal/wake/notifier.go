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
	// Users returns the users that have a subscription for key, in any order. They may repeat. Users
	// is called for every key with a deadline that is due, so it should be one cheap read.
	Users(ctx context.Context, key string) ([]string, error)

	// Notify durably queues notifications about m, of which only Key, ID and Expires are set. They
	// also cover the later messages up to the ID "last". Notify must not wait for their receivers,
	// because all deadlines wait for it. It is called again after a failure or a crash. The notifier
	// adds what the receivers answer with Service.AddResults, under the ID of m.
	Notify(ctx context.Context, m *message.Message, last int64, users []string) error
}

// maxNotifyCalls is the most calls of Notify in progress. Concurrent writes share commits.
const maxNotifyCalls = 128

// notify passes wake-ups that have subscribers to the notifier.
func (s *Service) notify(ctx context.Context, wakeUps []*wakeUp) error {
	return parallel.Each(len(wakeUps), maxNotifyCalls, func(i int) error {
		w := wakeUps[i]
		if err := s.notifier.Notify(ctx, &message.Message{Key: w.Key, ID: w.Message, Expires: w.expires}, w.Last, w.subscribers); err != nil {
			return fmt.Errorf("queue notifications for %q: %w", w.Key, err)
		}
		return nil
	})
}
