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

// maxHint is the longest retry time that the client accepts. Longer times are reduced to it.
const maxHint = 10 * time.Minute

// later wraps ErrLater and carries the server's retry time.
type later struct {
	after time.Duration // at most maxHint
	// whole means that the time is rounded to seconds, so that many clients get the same value.
	whole bool
}

func newLater(ms int64) *later {
	return &later{after: min(max(time.Duration(ms), 0), maxHint/time.Millisecond) * time.Millisecond}
}

func (l *later) Error() string { return fmt.Sprintf("%v, in %v", ErrLater, l.after) }

func (l *later) Unwrap() error { return ErrLater }

// retryNotice returns the error for a retry notice, "r MS", or nil if reply is something else. See
// docs/reference/protocol.md, "Retry times".
func retryNotice(reply []byte) error {
	number, ok := bytes.CutPrefix(reply, []byte("r "))
	if !ok {
		return nil
	}
	ms, err := strconv.ParseInt(string(number), 10, 64)
	if err != nil {
		return fmt.Errorf("%w: notice %.64q", errProtocol, reply)
	}
	return newLater(ms)
}

// retryReason returns an error with the retry time in the reason of a WebSocket close frame, or nil
// if the reason has no retry time.
func retryReason(reason string) error {
	_, number, ok := strings.Cut(reason, "retry-after-ms=")
	if ms, err := strconv.ParseInt(number, 10, 64); ok && err == nil {
		return newLater(ms)
	}
	return nil
}

// withRetry adds the retry time of resp to err, if resp has one.
func withRetry(err error, resp *http.Response) error {
	if l := retryHeader(resp); l != nil {
		return fmt.Errorf("%w; %w", err, l)
	}
	return err
}

// retryHeader returns the Retry-After header of resp as an error, or nil if there is no valid one.
func retryHeader(resp *http.Response) *later {
	if after, ok := retryAfter(resp); ok {
		return &later{after: after, whole: true}
	}
	return nil
}

// retryAfter returns the time in the Retry-After header of resp, limited to maxHint. ok is false if
// the header is missing or invalid. See RFC 9110 section 10.2.3.
func retryAfter(resp *http.Response) (after time.Duration, ok bool) {
	value := resp.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxHint), true
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(at), 0), maxHint), true
	}
	return 0, false
}

// pause returns how long to wait before reconnecting after a connection ended with err. attempt
// counts consecutive reconnects from 0.
//
// The server already randomizes its retry times, so pause adds jitter only to times in whole
// seconds. After repeated failures, the pause is at least as long as the backoff.
func (s *subscription) pause(attempt int, err error) time.Duration {
	asked := new(later)
	if !errors.As(err, &asked) {
		return s.cfg.Backoff(attempt)
	}
	pause := asked.after
	if asked.whole {
		pause += s.random(time.Second)
	}
	if attempt > 0 {
		pause = max(pause, s.cfg.Backoff(attempt))
	}
	return pause
}
