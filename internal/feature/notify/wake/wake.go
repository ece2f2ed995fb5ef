// Package wake notifies the backend, or a push service, when a user has not acknowledged a stored
// message in time.
//
//	owner of the key:  deadline ──> store, then message ──> store
//	leader:  due deadlines ──> compare with positions ──> record ──┬──> message.unacknowledged
//	                                                               └──> Notifier
//
// A deadline is never stored after its message, so no message is without its deadline. The leader
// of package events removes a deadline only after everything that follows from it is stored, so any
// node can take over at any time. The leader records each decision before it acts on it. If it
// finds a record of the same message, it repeats what the record says, and the event keeps its ID.
//
// A wake-up covers its message, and the later messages that the key got before the deadline. The
// users of the wake-up are not woken again for those messages. Other users still are.
//
// The leader reads revocations and positions after the deadlines, so a leader that was frozen
// cannot apply old facts to a later message.
package wake

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/events"
	"gopush/internal/feature/positions"
	"gopush/internal/feature/webhook"
	"gopush/internal/message"
	"gopush/internal/namespace"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/itemqueue"
)

// Store is the part of the store that a Service uses.
type Store interface {
	store.Items
	Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error)
}

// Config configures a Service. All fields are required, except where a comment says otherwise.
type Config struct {
	Store        Store
	StoreTimeout time.Duration
	Readers      int // how many keys of a group the service reads from the store at once
	// Positions returns, for each key, the users who have a position in it, with the highest ID
	// that each has acknowledged; see positions.Service.Highest.
	Positions  func(ctx context.Context, keys []string) ([][]positions.UserPosition, error)
	Namespaces func() *namespace.Table
	Nodes      peers.Nodes

	// Banned returns those of the given users who must not be woken; see users.Service.Banned. It
	// may be nil.
	Banned func(ctx context.Context, users []string) ([]string, error)
	// ReservedFor returns the users for whom a key is reserved; see auth.Access.ReservedFor. It may
	// be nil.
	ReservedFor func(key string) []string
	// Dismissals is positions.Service.Dismissals. Current returns the current version of a message
	// that has been replaced or edited, or nil. Both fields may be nil.
	Dismissals func(ctx context.Context, m *message.Message, owners []message.Holder) ([]positions.Dismissal, error)
	Current    func(ctx context.Context, key string, id int64) (*message.Message, error)

	// AppendEvents stores events for the backend; see events.Log.Append. It is nil if events are
	// off.
	AppendEvents func(ctx context.Context, events ...events.Event) error
	// WebhookProgress reports how far the webhook has got in the stream of events; see
	// webhook.Sender.Progress. It is nil if events are off.
	WebhookProgress func(ctx context.Context) (webhook.Progress, error)
	HasWebhook      func() bool

	// Quota charges the record of a wake-up to the user who has sent its message. It may be nil.
	Quota *quota.Limiter

	Now func() time.Time
	Log *slog.Logger
}

// Service stores deadlines and acts on them. It is safe for concurrent use.
type Service struct {
	Stats Stats

	cfg      Config
	notifier Notifier // nil if there is none

	// Only Run uses the following fields.
	scanner  itemqueue.Scanner
	failures int // consecutive failed attempts
}

// New returns a Service. Call Run to start it.
func New(cfg Config) *Service {
	cfg.Store = newTimedStore(cfg.Store, callTimeouts*cfg.StoreTimeout)
	return &Service{cfg: cfg, scanner: itemqueue.Scanner{Items: cfg.Store, Set: deadlineSet}}
}

// SetNotifier makes the service pass wake-ups to n, in addition to any events for the backend. It
// must be called before the node runs.
func (s *Service) SetNotifier(n Notifier) { s.notifier = n }

func (s *Service) hasReceiver() bool { return s.cfg.AppendEvents != nil || s.hasNotifier() }
func (s *Service) hasNotifier() bool { return s.notifier != nil && s.notifier.IsOn() }

// Delay returns the time within which the message of p must be acknowledged, or 0 if the message
// gets no deadline. If p itself sets a wake_after that cannot work, the error wraps
// message.ErrWakeAfter. If the wake_after of the key's namespace cannot work for p, the result is 0
// and no error.
func (s *Service) Delay(p *message.Push) (time.Duration, error) {
	switch {
	case p.WakeAfter > 0:
		return p.WakeAfter, s.checkDelay(p)
	case p.WakeAfter < 0 || p.ByNode || !s.hasReceiver():
		return 0, nil
	}
	if delay := s.cfg.Namespaces().For(p.Key).WakeAfter; delay < p.Expire {
		return delay, nil
	}
	return 0, nil
}

func (s *Service) checkDelay(p *message.Push) error {
	switch {
	case p.WakeAfter > message.MaxWakeAfter:
		return fmt.Errorf("%w: it is %v, and the limit is 30 days", message.ErrWakeAfter, p.WakeAfter)
	case p.Expire == 0:
		return fmt.Errorf("%w: the message is not stored, so nobody can acknowledge it; set expire above wake_after", message.ErrWakeAfter)
	case p.Expire <= p.WakeAfter:
		return fmt.Errorf("%w: it is %v, but the message expires after %v; set expire above wake_after", message.ErrWakeAfter, p.WakeAfter, p.Expire)
	case !s.hasReceiver():
		return fmt.Errorf("%w: there is nothing to notify; set webhook.url or events = true, or webpush.contact, or add a phone_app", message.ErrWakeAfter)
	}
	if err := peers.RequireNew(s.cfg.Nodes); err != nil {
		return fmt.Errorf("%w: %v", message.ErrWakeAfter, err)
	}
	return nil
}

// Run acts on deadlines while this node is the leader. It returns when ctx ends.
func (s *Service) Run(ctx context.Context) {
	peers.Lead(ctx, s.cfg.Nodes, events.Key, peers.Duty{Work: s.work, StandBy: s.standBy})
}
