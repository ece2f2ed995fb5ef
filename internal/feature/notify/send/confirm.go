package send

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message/grant"
)

// Much time can pass between the start of an attempt and its request: the hook or the store may be
// slow, a connection may have to be opened, and the node may be frozen. A user who is removed in
// that time must not be notified. So the subscription is read again as the last step before the
// request. It is read once more if the body cannot be sent soon after that, if the node has learned
// of a ban or a removal meanwhile, or if the HTTP client repeats the request.

// maxConfirmationAge is how long a confirmation is valid. It is shorter than the time for which a
// ban in a cluster waits before it is answered.
const maxConfirmationAge = 250 * time.Millisecond

var errUnconfirmed = errors.New("the subscription cannot be confirmed")

// confirm returns an error that wraps errUnconfirmed unless the target may still be notified, and
// its credential has not been revoked. The read that it shares with other attempts begins after the
// call.
func (a *attempt) confirm(ctx context.Context, target audience.Target) error {
	verdict, err := a.recheck(ctx, target)
	err = cmp.Or(err, verdict.Err)
	if err == nil {
		err = a.queue.cfg.Audience.CheckCredential(ctx, target.Key, &verdict.Device.Credential)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errUnconfirmed, err)
	}
	return nil
}

// send sends n through the provider of q. If the function "confirm" fails, the answer has its
// error. That function may still be called after send has returned.
// It is called a second time if g has ended, or is the zero Grant.
func (q *queue) send(ctx context.Context, n *provider.Notification, g grant.Grant, confirm func() error) provider.Answer {
	p, _ := q.provider()
	if p == nil {
		return provider.Unsent(errUnknownApp)
	}
	timeout := q.cfg.Settings().Timeout
	buildCtx, cancel := context.WithTimeout(ctx, timeout+4*q.cfg.StoreTimeout)
	defer cancel()
	r, err := p.NewRequest(buildCtx, n)
	if err != nil {
		return provider.Unsent(err)
	}
	began := time.Now()
	if err := confirm(); err != nil {
		return provider.Unsent(err)
	}
	check := func() error {
		if time.Since(began) < maxConfirmationAge && g.Check(grant.Subscribe) == nil {
			return nil
		}
		return confirm()
	}
	getBody := r.GetBody
	r.Body = &checkedBody{r.Body, check}
	r.GetBody = func() (io.ReadCloser, error) {
		body, err := getBody()
		return &checkedBody{body, confirm}, err
	}
	ctx, cancel = context.WithTimeout(ctx, timeout)
	defer cancel()
	return p.Send(ctx, n, r)
}

// checkedBody is a body that calls check before its first byte is read.
type checkedBody struct {
	io.ReadCloser
	check func() error // nil after it has succeeded
}

func (b *checkedBody) Read(p []byte) (int, error) {
	if b.check != nil {
		if err := b.check(); err != nil {
			return 0, err
		}
		b.check = nil
	}
	return b.ReadCloser.Read(p)
}
