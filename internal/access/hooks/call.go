package hooks

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/outbound"
	"gopush/internal/base/pace"
	"gopush/internal/message"
)

const (
	// maxRequests is the number of concurrent requests to one URL of a hook. Further calls wait.
	maxRequests = 256
	// maxPending limits the calls to one URL that are in progress or waiting. Further calls fail
	// at once.
	maxPending = 4096
	// maxPendingPerAddress is the part of maxPending that one client address may use.
	maxPendingPerAddress = maxPending * 3 / 4
	// answerOverhead is the number of bytes that an answer may have besides its data.
	answerOverhead = 256 << 10
	// idleTimeout is how long an unused connection stays open. Node.js and other servers close idle
	// connections after 5 s, and a request that is sent at that moment would fail.
	idleTimeout = 4 * time.Second
)

func newHTTPClient() *http.Client {
	return outbound.NewClient(outbound.Config{MaxIdleConns: maxRequests, IdleTimeout: idleTimeout})
}

// hook has the state of one kind of hook. It is kept by URL, so that a backend that hangs does not
// delay another one, and a backend that works does not hide one that fails.
type hook struct {
	failureLog pace.Throttle

	mu      sync.Mutex // guards the maps, whose keys are URLs
	queues  map[string]*queue
	streaks map[string]streak
	answers map[string]answers // only for the refresh hooks
}

func (h *hook) queueOf(url string) *queue {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.queues[url] == nil {
		h.queues[url] = &queue{slots: fair.NewBudget(maxRequests)}
	}
	return h.queues[url]
}

// queue limits the calls to one URL of a hook.
type queue struct {
	slots *fair.Budget // one slot for each request in progress

	mu        sync.Mutex // guards the following fields
	pending   int        // number of calls in progress or waiting
	byAddress map[fair.Address]int
}

// enter counts a call from an address, and reports whether the limits allow it.
func (q *queue) enter(from fair.Address) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.pending >= maxPending || q.byAddress[from] >= maxPendingPerAddress {
		return false
	}
	if q.byAddress == nil {
		q.byAddress = map[fair.Address]int{}
	}
	q.pending++
	q.byAddress[from]++
	return true
}

func (q *queue) leave(from fair.Address) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending--
	q.byAddress[from]--
	if q.byAddress[from] == 0 {
		delete(q.byAddress, from)
	}
}

// failure is the error for a call without a valid answer.
type failure struct {
	kind   Kind
	result string // the value of the label "result" in the metrics
	text   string // the cause, in words that a client may see
	detail error  // only for the log; may be nil
}

func (f *failure) Error() string { return fmt.Sprintf("the backend's %v hook %s", f.kind, f.text) }
func (f *failure) Unwrap() error { return ErrFailed }

// Is makes errors.Is match ErrUnauthorized, but no other detail.
func (f *failure) Is(target error) bool {
	return target == ErrUnauthorized && errors.Is(f.detail, target)
}

// call sends a request to a hook, and passes the JSON field "result" of the answer to the function
// "read", or nil if the answer is empty. If that function fails with another error than
// a *Refusal, the answer counts as invalid. call records the outcome in the hook's health, the log
// and the metrics.
func (c *Client) call(ctx context.Context, kind Kind, from *Caller, r request, read func(*result) error) error {
	began := time.Now()
	pending := c.metrics.pending.WithLabelValues(kind.String())
	pending.Inc()
	defer pending.Dec()

	body, err := c.exchange(ctx, kind, from, &r)
	if err == nil {
		err = c.readAnswer(kind, body, read)
	}

	// A call that its client has cancelled says nothing about the backend.
	isCancelled := errors.Is(ctx.Err(), context.Canceled)
	if url := c.settings.Load().urlFor(kind, &r); url != "" && !isCancelled {
		c.noteHealth(kind, url, servedCall{user: cmp.Or(from.User, from.Client), began: began}, err)
	}

	outcome := resultOK
	if f, isFailure := errors.AsType[*failure](err); isFailure {
		outcome = f.result
		c.logFailure(f)
	} else if err != nil {
		outcome = resultRefused
	}
	c.metrics.calls.WithLabelValues(kind.String(), outcome).Inc()
	c.metrics.duration.WithLabelValues(kind.String()).Observe(time.Since(began).Seconds())
	return err
}

// readAnswer passes the result in body to the function "read". Its error is a *Refusal, or the
// *failure for an invalid answer.
func (c *Client) readAnswer(kind Kind, body []byte, read func(*result) error) error {
	err := parseAnswer(body, func(r *result) error {
		c.warnAboutDuration(kind, r)
		return read(r)
	})
	if err == nil || errors.Is(err, ErrRefused) {
		return err
	}
	return &failure{kind, resultBadAnswer, "sent an invalid answer", err}
}

// warnAboutDuration logs a warning if expire_at is too small to be a Unix time. Access ends
// nevertheless, as for any time in the past, because a backend may also use such a number to end
// access on purpose.
func (c *Client) warnAboutDuration(kind Kind, r *result) {
	if r != nil && r.ExpireAt.LooksLikeDuration() && c.hooks[kind].failureLog.Allow(time.Second) {
		c.log.Warn("a hook's expire_at looks like a duration, so access ends immediately; give seconds since 1970",
			"hook", kind.String(), "expire_at", int64(r.ExpireAt))
	}
}

// logFailure logs at most one failure of each hook per second.
func (c *Client) logFailure(f *failure) {
	if c.hooks[f.kind].failureLog.Allow(time.Second) {
		c.log.Warn("hook failed", "hook", f.kind.String(), "result", f.result, "err", cmp.Or(f.detail, error(f)))
	}
}

// exchange waits until the hook has fewer than maxRequests requests in progress. It then sends the
// request, and returns the body of the answer.
func (c *Client) exchange(ctx context.Context, kind Kind, from *Caller, r *request) ([]byte, error) {
	s := c.settings.Load()
	url := s.urlFor(kind, r)
	if url == "" {
		return nil, &failure{kind, resultUnreachable, "is not set", nil}
	}

	overloaded := &failure{kind, resultOverloaded, "has too many requests waiting", nil}
	q := c.hooks[kind].queueOf(url)
	if !q.enter(from.Address) {
		return nil, overloaded
	}
	defer q.leave(from.Address)

	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	// A call that ends while it waits for a slot has never reached the backend, so it does not
	// count as a timeout.
	if q.slots.Acquire(ctx, from.Address, 1) != nil {
		return nil, overloaded
	}
	defer q.slots.Release(from.Address, 1)

	r.complete(kind, from, s)
	body, err := c.post(ctx, kind, s, from.Headers, r)
	switch {
	case err == nil || errors.Is(err, ErrFailed):
		return body, err // Such an error is a *failure already.
	case ctx.Err() != nil:
		return nil, &failure{kind, resultTimeout, fmt.Sprintf("did not answer within %v", s.Timeout), nil}
	}
	return nil, &failure{kind, resultUnreachable, "cannot be reached", outbound.WithoutURL(err)}
}

// post sends r, and returns the body of the answer. Its error is a *failure if the backend has
// responded with a wrong status or too many bytes. Other errors are left for the caller to classify.
func (c *Client) post(ctx context.Context, kind Kind, s *Settings, forwarded Headers, r *request) ([]byte, error) {
	line, err := message.AppendEncoded(nil, r)
	if err != nil {
		return nil, err
	}
	body := bytes.NewReader(append(line, '\n'))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.urlFor(kind, r), body)
	if err != nil {
		return nil, err
	}
	forwarded.addTo(req.Header)
	maps.Copy(req.Header, s.Static)
	req.Header.Set("Content-Type", "application/json")
	// net/http ignores the header Host. It sends req.Host, or the host of the URL if that is empty.
	req.Host = req.Header.Get("Host")
	response, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, statusFailure(kind, response.StatusCode)
	}

	limit := answerOverhead + 2*s.MaxDataBytes // Data grows by a third in base64.
	answer, err := io.ReadAll(io.LimitReader(response.Body, int64(limit)+1))
	if len(answer) > limit {
		return nil, &failure{kind, resultBadAnswer, fmt.Sprintf("sent an answer of more than %d bytes", limit), nil}
	}
	return answer, err
}

// statusFailure returns the failure for a response with another status than 200.
func statusFailure(kind Kind, status int) *failure {
	f := &failure{kind, resultStatus, fmt.Sprintf("answered with status %d instead of 200", status), nil}
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		f.detail = fmt.Errorf("%s: %w", f.Error(), ErrUnauthorized)
	case http.StatusInternalServerError:
		f.detail = &Crash{text: f.Error(), At: time.Now()}
	}
	return f
}
