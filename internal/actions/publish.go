package actions

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"gopush/internal/access/authority"
	"gopush/internal/access/hooks"
	"gopush/internal/access/quota"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// Publish pushes a message of the client, after asking the publish hook if the key needs that. It
// copies the payload.
func (sv *Service) Publish(s gateway.Session, key string, payload []byte, answer Answer, do *gateway.Step) error {
	do.Later = !s.HasQueueSpace()
	if do.Later {
		return ErrPending
	}

	if err := sv.checkKey(s, key); err != nil {
		return err
	}
	request, limits := sv.request(s, key, grant.Publish), s.Limits()
	g, err := sv.guard.Grant(request)
	switch {
	case len(payload) == 0:
		return ErrInvalid
	case err != nil && err != authority.ErrAsk:
		return accessError(err)
	case limits.MaxMessageBytes > 0 && len(payload) > limits.MaxMessageBytes:
		return ErrTooLarge
	}

	push := message.Push{Key: key, Payload: payload, Meta: senderMeta(s, key)}
	if size := push.Meta.Size(); size > message.MaxMetaBytes {
		// A client with such a token may still connect and subscribe, because that stores nothing.
		const text = "the info of the client's tokens is too large to publish: the sender of a message has %d bytes with it, and the limit is %d"
		return Explained{ErrSenderTooLarge, fmt.Errorf(text, size, message.MaxMetaBytes)}
	}
	sv.guard.Access().Namespaces.SetLifetime(&push, namespace.DefaultLifetime)

	// The quota is checked last, because its error is temporary and would make the client retry a
	// publish that can never succeed.
	if err := sv.chargeQuota(s, s.User(), &push); err != nil {
		return err
	}

	push.Payload = bytes.Clone(push.Payload)
	if err == authority.ErrAsk {
		sv.queuePublish(s, heldPublish{request, push, answer, s.Defer(len(push.Key) + push.Size())})
		return nil
	}
	startPush(g, push, answer, do)
	return nil
}

// startPush makes the gateway push a client's message to the key of g, and answer with the outcome.
// The grant must have been issued in this turn of the event loop.
func startPush(g grant.Grant, push message.Push, answer Answer, do *gateway.Step) {
	push.Key = g.Key()
	do.Push = []message.Push{push}
	do.Answer = func(dst []byte, results []message.Result, _ bool) []byte {
		return answer(dst, nil, pushError(results[0].Err))
	}
}

// senderMeta returns the Meta of a message that the client publishes to key.
func senderMeta(s gateway.Session, key string) *message.Meta {
	identity := s.Identity()
	return &message.Meta{Sender: &message.Sender{
		User:    identity.User,
		Client:  s.ClientID(),
		Info:    identity.Info,
		KeyInfo: s.Subscription(key).Info(),
	}}
}

// chargeQuota counts a push towards the limits of user, or of the client's address if user is
// empty, and returns nil if they allow it. The error for a lack of space names its cause, because
// sending more slowly does not help.
func (sv *Service) chargeQuota(s gateway.Session, user string, push *message.Push) error {
	if sv.cfg.Quota == nil {
		return nil
	}
	switch err := sv.cfg.Quota.Admit(quota.Publish{User: user, Address: s.Address(), Key: push.Key, Bytes: push.Size(), Expire: push.Expire}); {
	case err == nil:
		return nil
	case errors.Is(err, quota.ErrRate), errors.Is(err, quota.ErrBytes):
		return ErrBusy
	default:
		return Explained{ErrBusy, err}
	}
}

// pushError converts the error of a push, which may be nil, to the error for the client. The node
// that owns the key may have lower limits than this one, so a push that has passed the checks of
// Publish can still fail permanently.
func pushError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, message.ErrTooLarge):
		return ErrTooLarge
	case errors.Is(err, message.ErrKey):
		return ErrInvalid
	case errors.Is(err, message.ErrStream):
		return Explained{ErrInvalid, message.ErrStream}
	case errors.Is(err, message.ErrWrongNode):
		return ErrNotAvailable
	}
	return ErrInternal
}

// heldPublish is a publish that needs the approval of the publish hook.
type heldPublish struct {
	request  grant.Request
	push     message.Push
	answer   Answer
	deferred gateway.Deferred
}

// queuePublish passes a publish to the hook. The hook gets the publishes of a connection one at a
// time, so that their messages keep their order. The gateway limits the length of the queue.
func (sv *Service) queuePublish(s gateway.Session, held heldPublish) {
	extra := clientOf(s).ensureExtra()
	extra.publishes = append(extra.publishes, held)
	if len(extra.publishes) == 1 {
		sv.startOldestPublish(s, extra)
	}
}

func (sv *Service) startOldestPublish(s gateway.Session, extra *extra) {
	held := extra.publishes[0]
	// The client may have replaced its tokens while the publish was waiting.
	current := sv.request(s, held.push.Key, grant.Publish)
	held.request.Signer = current.Signer
	if current.IsSubscribed {
		held.request.Credential = current.Credential
	}
	from, owner := sv.caller(s, held.push.Key), quota.Owner{User: s.User(), Address: s.Address()}
	thenNext := func(answer step) step {
		return func(s gateway.Session, do *gateway.Step) {
			answer(s, do)
			extra.publishes[0] = heldPublish{}
			extra.publishes = extra.publishes[1:]
			if len(extra.publishes) == 0 {
				extra.publishes = nil
			} else if do.Close == 0 {
				sv.startOldestPublish(s, extra)
			}
		}
	}
	callHook(s, held.deferred, func(ctx context.Context) step {
		result, err := sv.guard.Approve(ctx, held.request, from, held.push.Payload)
		if err != nil {
			return thenNext(held.answer.refuse(err))
		}
		// This goroutine pushes the message, so that an approved message is pushed even if its
		// client has gone. The backend may already have saved it.
		return thenNext(held.answer.send(nil, pushError(sv.pushApproved(ctx, owner, held.push, &result))))
	}, thenNext(held.answer.send(nil, ErrBusy)))
}

// pushApproved pushes a message with the changes that the publish hook has made, and waits for the
// outcome. It charges the owner for what the hook has added. A message whose version is outdated is
// dropped, which counts as a success.
func (sv *Service) pushApproved(ctx context.Context, owner quota.Owner, push message.Push, result *hooks.Published) error {
	sentBytes := push.Size()
	if len(result.Data) > 0 {
		push.Payload = result.Data
	}
	if result.SkipHistory {
		push.Expire = 0
	}
	if push.Expire > 0 && result.IdempotencyKey != "" {
		push.IdemKey = []byte(result.IdempotencyKey)
	}
	push.Meta = &message.Meta{Sender: push.Meta.Sender, Tags: result.Tags}
	if sv.cfg.Quota != nil && push.Expire > 0 {
		sv.cfg.Quota.ChargeAdditions(owner, &push, push.Size()-sentBytes)
	}
	if result.Version > 0 {
		return sv.cfg.PublishVersion(ctx, push, result.Version, result.VersionEpoch)
	}
	return sv.cfg.Keys.Publish(ctx, []message.Push{push})[0].Err
}
