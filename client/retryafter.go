package client

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// ErrLater means that the server is shutting down or overloaded, and has sent a retry time.
// Subscribe retries after that time. Config.OnDisconnect receives the error.
var ErrLater = errors.New("the server is shutting down or overloaded, and asks clients to retry later")

// maxRetryAfter is the longest retry time that the client accepts. Longer times are reduced to it.
const maxRetryAfter = 10 * time.Minute

// retryLaterError wraps ErrLater and carries the server's retry time.
type retryLaterError struct {
	after time.Duration // time to wait before the retry; at most maxRetryAfter
	// isWholeSeconds means that the time is rounded to seconds. Many clients then get the same
	// value, so reconnectDelay adds jitter.
	isWholeSeconds bool
}

func newRetryLaterError(ms int64) *retryLaterError {
	return &retryLaterError{after: min(max(time.Duration(ms), 0), maxRetryAfter/time.Millisecond) * time.Millisecond}
}

func (e *retryLaterError) Error() string { return fmt.Sprintf("%v, in %v", ErrLater, e.after) }

func (e *retryLaterError) Unwrap() error { return ErrLater }

// parseRetryNotice returns the error for a retry notice, "r MS", or nil if reply is something else.
// See docs/reference/protocol.md, "Retry times".
func parseRetryNotice(reply []byte) error {
	number, ok := bytes.CutPrefix(reply, []byte("r "))
	if !ok {
		return nil
	}
	ms, err := strconv.ParseInt(string(number), 10, 64)
	if err != nil {
		return fmt.Errorf("%w: notice %.64q", errProtocol, reply)
	}
	return newRetryLaterError(ms)
}

// parseCloseReason returns an error with the retry time in the reason of a WebSocket close frame,
// or nil if the reason has no retry time.
func parseCloseReason(reason string) error {
	_, number, ok := strings.Cut(reason, "retry-after-ms=")
	if ms, err := strconv.ParseInt(number, 10, 64); ok && err == nil {
		return newRetryLaterError(ms)
	}
	return nil
}

// withRetryAfter adds the retry time of resp to err, if resp has one.
func withRetryAfter(err error, resp *http.Response) error {
	if e := retryHeaderError(resp); e != nil {
		return fmt.Errorf("%w; %w", err, e)
	}
	return err
}

// retryHeaderError returns the Retry-After header of resp as an error, or nil if there is no valid
// one.
func retryHeaderError(resp *http.Response) *retryLaterError {
	if after, ok := parseRetryAfter(resp); ok {
		return &retryLaterError{after: after, isWholeSeconds: true}
	}
	return nil
}

// parseRetryAfter returns the time in the Retry-After header of resp, limited to maxRetryAfter. ok
// is false if the header is missing or invalid. See RFC 9110 section 10.2.3.
func parseRetryAfter(resp *http.Response) (after time.Duration, ok bool) {
	value := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter), true
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(at), 0), maxRetryAfter), true
	}
	return 0, false
}

// reconnectDelay returns how long to wait before reconnecting after a connection ended with err.
// The parameter "attempt" counts consecutive reconnects from 0.
//
// The server already randomizes its retry times, so reconnectDelay adds jitter only to times in
// whole seconds. After repeated failures, the pause is at least as long as the backoff.
func (s *subscription) reconnectDelay(attempt int, err error) time.Duration {
	retry := new(retryLaterError)
	if !errors.As(err, &retry) {
		return s.cfg.Backoff(attempt)
	}
	pause := retry.after
	if retry.isWholeSeconds {
		pause += s.random(time.Second)
	}
	if attempt > 0 {
		pause = max(pause, s.cfg.Backoff(attempt))
	}
	return pause
}
