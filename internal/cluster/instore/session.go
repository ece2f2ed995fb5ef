package instore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gopush/internal/cluster/registry"
	"gopush/internal/store"
)

const (
	// maxReadInterval limits the time between two reads of the leases.
	maxReadInterval = time.Second
	// retryDelay limits the delay before another attempt after an error.
	retryDelay = 300 * time.Millisecond
	// shutdownTimeout is the timeout for ending the lease at shutdown.
	shutdownTimeout = time.Second
)

// session is the state of the registry's goroutine.
type session struct {
	r        *Registry
	reporter registry.Reporter

	hasEndedFormerLeases bool      // endFormerLeases has succeeded; it is needed only once
	renewed              time.Time // when the lease was last renewed; zero if this process has no lease
	isStandby            bool      // at the last read, another process served under this node's name
	// yieldUntil is set when this process is a standby and has lost its lease. Until that time, it
	// begins no new lease unless the serving process has registered again, so that the two
	// processes do not swap roles.
	yieldUntil time.Time
}

// run calls reconcile periodically and after each wake-up, until ctx ends.
func (s *session) run(ctx context.Context) {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		case <-s.r.requests.Woken():
		}
		next.Reset(s.reconcile(ctx))
	}
}

// reconcile is one round of the registry's goroutine. It returns the maximum delay until the next.
func (s *session) reconcile(ctx context.Context) time.Duration {
	started := time.Now()
	// The interval leaves time for several attempts to renew the lease before it expires.
	interval := min(maxReadInterval, s.r.cfg.Timeout/6)

	list, request, err := s.synchronize(ctx)
	if err != nil {
		if ctx.Err() == nil {
			s.r.health.MarkDown(err)
			s.reporter.MarkDown(started)
		}
		return min(retryDelay, interval)
	}
	s.r.health.MarkUp()
	s.reporter.MarkUp(time.Now())

	serving := s.r.servingProcesses(list.Leases)
	s.noteServing(serving)
	if request.Action != registry.None && s.isAsRequested(list, request) {
		s.r.registration.MarkApplied(request)
	}
	s.reporter.Update(time.Now(), nodesOf(serving))

	// reporter.Update may have blocked while connecting to new nodes. That time is subtracted, so
	// that it does not delay the next renewal.
	minPause := interval / 10
	return max(interval-time.Since(started), minPause)
}

// synchronize reads the lease list, and corrects the store. It returns the resulting list, and the
// request of Join or Leave that it has worked on.
func (s *session) synchronize(ctx context.Context) (store.LeaseList, registry.Request, error) {
	before, err := s.read(ctx)
	if err != nil {
		return store.LeaseList{}, registry.Request{}, err
	}
	// The request is fetched after the read, which may have taken long, because a Join that was
	// cancelled meanwhile must not begin a lease.
	request := s.r.registration.Pending()

	after, err := s.correct(ctx, before, request)
	if err != nil {
		return store.LeaseList{}, registry.Request{}, err
	}
	return after, request, s.r.secrets.adopt(after.Secret, s.r.cfg.Log)
}

// correct writes the secret and this process's lease if the given list shows that this is
// necessary. It returns the resulting list.
func (s *session) correct(ctx context.Context, list store.LeaseList, request registry.Request) (store.LeaseList, error) {
	if !s.hasEndedFormerLeases {
		remaining, err := s.endFormerLeases(ctx, list.Leases)
		if err != nil {
			return store.LeaseList{}, err
		}
		list.Leases = remaining
		s.hasEndedFormerLeases = true
	}
	s.detectLoss(list)

	offer := s.r.secrets.offerFor(list.Secret, time.Now())
	if offer != "" {
		if err := s.offerSecret(ctx, offer); err != nil {
			return store.LeaseList{}, err
		}
	}
	if err := s.correctLease(ctx, list, request); err != nil {
		return store.LeaseList{}, err
	}

	// A mere renewal leaves the list as it is, and needs no second read.
	if offer == "" && s.isAsRequested(list, request) {
		return list, nil
	}
	return s.read(ctx)
}

// noteServing records what the serving processes mean for this one: whether it stands by, and
// whether its addresses work.
func (s *session) noteServing(serving []process) {
	i := indexOf(serving, s.r.cfg.Node.Name)
	s.isStandby = i >= 0 && !serving[i].Self

	addressErr := checkAddresses(process{s.r.cfg.Node, s.r.cfg.Host}, serving)
	s.r.addressErr.Store(&addressErr)
}

func (s *session) offerSecret(ctx context.Context, secret string) error {
	return s.call(ctx, func(ctx context.Context) error { return s.r.cfg.Store.OfferSecret(ctx, secret) })
}

func (s *session) read(ctx context.Context) (list store.LeaseList, err error) {
	err = s.call(ctx, func(ctx context.Context) (err error) {
		list, err = s.r.cfg.Store.ListLeases(ctx)
		return err
	})
	return list, err
}

// call makes one request to the store. The timeout leaves time for another attempt, perhaps on
// another server, before the lease expires.
func (s *session) call(ctx context.Context, request func(context.Context) error) error {
	// A quarter of the session timeout, but a short session gets up to half, to allow one second.
	timeout := max(s.r.cfg.Timeout/4, min(s.r.cfg.Timeout/2, time.Second))
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := request(ctx)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("the store did not answer within %v: %w", timeout, err)
	}
	return err
}
