package hooks

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"gopush/internal/base/outbound"
	"gopush/internal/message"
)

const (
	// answerOverhead is the number of bytes that an answer may have besides its data.
	answerOverhead = 256 << 10
	// idleTimeout is how long an unused connection stays open. Node.js and other servers close idle
	// connections after 5 s, and a request that is sent at that moment would fail.
	idleTimeout = 4 * time.Second
)

func newHTTPClient() *http.Client {
	return outbound.NewClient(outbound.Config{MaxIdleConns: maxRequests, IdleTimeout: idleTimeout})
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
// responded with a wrong status or too many bytes. Other errors are left for the caller to
// classify.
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
