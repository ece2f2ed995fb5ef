package webpush

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// Much time can pass between the start of an attempt and its request: the hook or the store may be
// slow, a connection may have to be opened, and the node may be frozen. A user who is removed in
// that time must not be notified. So the subscription is read again as the last step before the
// request, and once more if the body cannot be sent soon after that.

// maxConfirmationAge is how long a confirmation is valid. It is shorter than the time for which a
// ban in a cluster waits before it is answered.
const maxConfirmationAge = 250 * time.Millisecond

var (
	errUnconfirmed  = errors.New("the subscription cannot be confirmed")
	errUnsubscribed = errors.New("it has been removed")
)

// confirm returns an error that wraps errUnconfirmed unless the subscription of j still exists, and
// its credential has not been revoked.
func (s *Service) confirm(ctx context.Context, j *job) error {
	ctx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	sub, err := s.registry.get(ctx, j.Key, j.Subscription)
	switch {
	case err != nil:
	case sub == nil:
		err = errUnsubscribed
	default:
		err = s.checkCredential(ctx, j.Key, &sub.Credential)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errUnconfirmed, err)
	}
	return nil
}

// postIfConfirmed is like post, but the answer has the error of confirm if that fails.
func (s *Service) postIfConfirmed(ctx context.Context, q *queue, j *job, r *http.Request) answer {
	began, copied := time.Now(), *j // The body may be read after this function has returned.
	if err := s.confirm(ctx, j); err != nil {
		return answer{err: err}
	}
	check := func() error {
		if time.Since(began) < maxConfirmationAge {
			return nil
		}
		return s.confirm(ctx, &copied)
	}
	getBody := r.GetBody
	r.Body = &checkedBody{r.Body, check}
	r.GetBody = func() (io.ReadCloser, error) {
		body, err := getBody()
		return &checkedBody{body, check}, err
	}
	return post(ctx, q.client, r, s.cfg.Settings().Timeout)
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
