package send

import (
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/webpush"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
)

// An attempt is one try to send the notification of a job.
type attempt struct {
	delivery
	queue       *queue
	stored      *jobs.Job // gets the result
	fingerprint string    // see queue.provider

	// These reads are combined with those of the other attempts of the page.
	messages   notify.Reader
	recheck    func(context.Context, audience.Target) (audience.Verdict, error)
	dismissals func(context.Context, positions.DismissalQuery) ([]positions.Dismissal, error)

	grant      grant.Grant  // for the key; an update of a badge has none
	shown      int64        // the ID of the message in the notification, or 0
	shownFirst int64        // the first ID of that message
	skip       notify.Skip  // why the first message that was considered is not shown
	burstDue   time.Time    // after notify.SkipOmitted, when all messages of the burst are due
	notes      []store.Item // results, tickets and progress, without which the job can still end
	isDropped  bool         // the job has ended without a notification
	isAccepted bool         // the push service has accepted the notification
}

// run sends the notification if it is still needed, and sets the job's result.
func (a *attempt) run(ctx context.Context, f facts) {
	a.device = f.Device
	if a.isObsolete(f.progress) {
		a.queue.counters.countDropped(replaced, 1)
		return
	}
	if f.Err != nil {
		a.handleUnsent(ctx, f.Err)
		return
	}
	if a.queue.unsaved.contains(&a.job) {
		a.markAccepted()
		return
	}
	switch current, err := a.queue.queueOf(a.device); {
	case err != nil:
		a.drop(unknownService, err)
	case current != a.queue: // The token has been registered for another app.
		a.stored.Next = []store.Item{a.item(current, time.Now())}
	case f.pause != nil && time.Now().Before(a.Expires) && a.timeLeft(a.Created) > 0:
		a.awaitPause(f.pause.Expires)
	default:
		a.notify(ctx, f)
	}
}

func (a *attempt) notify(ctx context.Context, f facts) {
	switch n, err := a.prepare(ctx, f.position); {
	case err != nil:
		a.handleUnsent(ctx, err)
	case n == nil && a.skip == notify.SkipOmitted && a.queue.health.err() != nil:
		// The newer messages may be read or deleted before the service works again.
		a.lookAgainWithin(maxBackoff)
	case n == nil && a.skip == notify.SkipOmitted && time.Now().Before(a.burstDue):
		// They may also be read or deleted before they are due. The queue rounds times down.
		a.retryIn(time.Until(a.burstDue) + time.Millisecond)
	case n == nil:
		a.dropSkipped()
	case f.pause != nil:
		a.awaitPause(f.pause.Expires)
	default:
		target := a.target()
		n.Priority = a.priority()
		answer := a.queue.send(ctx, n, a.grant, func() error { return a.confirm(ctx, target) })
		if errors.Is(answer.Err, errUnconfirmed) {
			a.handleUnsent(ctx, answer.Err)
		} else {
			a.handleAnswer(ctx, answer)
		}
	}
}

// maxHookTime is the highest value of the setting hooks.timeout.
const maxHookTime = time.Minute

// prepare returns the notification, or nil if it is no longer needed.
func (a *attempt) prepare(ctx context.Context, position int64) (n *provider.Notification, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*a.queue.cfg.StoreTimeout+maxHookTime)
	defer cancel()
	if a.IsBadge {
		n = a.queue.newNotification(a.device, nil)
	} else {
		n, err = a.prepareMessage(ctx, position)
		if n == nil {
			return nil, err
		}
	}
	n.Badge, err = a.readBadge(ctx)
	if a.IsBadge && n.Badge == nil {
		return nil, err
	}
	if err != nil { // The message does not wait for its badge.
		a.queue.noteError(ctx, err)
		a.queue.noteStaleBadge(a.device.Credential.User)
	}
	return n, nil
}

// maxAppPayload is the largest payload of which an app gets a part. A notification keeps its
// payload in memory until the service has answered.
const maxAppPayload = 1 << 20

func (a *attempt) prepareMessage(ctx context.Context, position int64) (*provider.Notification, error) {
	if !slices.ContainsFunc(a.spans(), func(ids span) bool { return position < ids.Last }) {
		a.skip = notify.SkipSeen
		return nil, nil
	}
	g, maySeePayload, err := a.queue.cfg.Audience.Grant(ctx, a.Key, &a.device.Credential, a.Device.IsPhone())
	if err != nil {
		return nil, err
	}
	a.grant = g
	found, err := a.findMessage(ctx, g, position)
	if err != nil || found == nil {
		return nil, err
	}
	m := *found
	a.shown, a.shownFirst, a.Expires = m.ID, m.FirstID(), m.Expires
	n := a.queue.newNotification(a.device, &m)
	if a.isLate(&m) {
		n.TTL = max(min(n.TTL, a.timeLeft(a.deadlineOf(&m))), minTTL)
	}
	n.IsShort = a.IsShort
	n.IsSeparate = a.Subject != ""
	isTooLarge := len(m.Payload) > maxAppPayload
	if a.device.App == "" { // A browser gets the whole payload, or none of it.
		isTooLarge = a.IsShort || len(m.Payload) > webpush.MaxPayloadBytes
	}
	if !maySeePayload || isTooLarge {
		n.OmitsContent, m.Payload = true, nil
		a.messages.Close()
	} else if m.Meta != nil && m.Meta.Phone != "" {
		n.Options = []byte(m.Meta.Phone)
	}
	return n, nil
}

// minTTL is the lowest value of a TTL. RFC 8030 allows 0, but Microsoft answers 400 to it,
// and Apple requires a positive number.
const minTTL = time.Second

// newNotification returns the notification about m, which may be nil.
func (s *Service) newNotification(d *devices.Device, m *message.Message) *provider.Notification {
	settings := s.cfg.Settings()
	ttl := settings.TTL
	if m != nil && !m.Expires.IsZero() {
		ttl = min(ttl, time.Until(m.Expires))
	}
	return &provider.Notification{
		Token: d.Endpoint, PublicKey: d.Keys.Public, AuthSecret: d.Keys.Auth, Message: m, TTL: max(ttl, minTTL), Urgency: settings.Urgency,
	}
}
