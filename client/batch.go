package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"gopush/internal/message"
)

// Result is the outcome of one push of PushAll.
type Result struct {
	Key string
	Receipt
	Err error // nil, or an *Error
}

// PushAll pushes many messages in one call and returns a result for each, in order. Messages to the
// same key are stored in order: if one fails, the later messages to that key are not pushed
// (CodeSkipped). Like Push, PushAll retries stored messages that were not acknowledged. The
// returned error concerns the call as a whole.
//
// A server accepts up to 1000 messages and 8 MiB in one call. Payloads are sent as base64, so they
// count a third more than their size. The server refuses a larger call and pushes nothing.
func (p *Publisher) PushAll(ctx context.Context, pushes []Push) ([]Result, error) {
	if len(pushes) == 0 {
		return nil, nil
	}
	for i, push := range pushes {
		if err := message.CheckKey(push.Key, message.MaxKeyBytes); err != nil {
			return nil, fmt.Errorf("push %d messages: number %d: %w", len(pushes), i+1, err)
		}
	}
	b := p.newBatch(pushes)
	err := p.send(ctx, slices.ContainsFunc(b.pushes, isRetryable), func(ctx context.Context, base *url.URL) error { return p.pushRemaining(ctx, base, b) })
	if err != nil && !b.hasResults {
		return nil, fmt.Errorf("push %d messages: %w", len(pushes), err)
	}
	return b.results, nil
}

func isRetryable(push Push) bool { return push.isRetryable() }

// batch holds the state of one PushAll call across retries.
type batch struct {
	pushes      []Push
	results     []Result
	remaining   []int  // indexes of the pushes that still have to be sent
	maybeStored []bool // for each push, whether an earlier attempt may have stored it
	hasResults  bool   // whether any request has returned results
}

func (p *Publisher) newBatch(pushes []Push) *batch {
	b := &batch{pushes: slices.Clone(pushes), results: make([]Result, len(pushes)), remaining: make([]int, len(pushes)), maybeStored: make([]bool, len(pushes))}
	for i := range b.pushes {
		p.prepare(&b.pushes[i])
		b.remaining[i] = i
	}
	return b
}

// pushRemaining sends the remaining pushes of b in one request. It returns nil if none of them
// needs a retry.
func (p *Publisher) pushRemaining(ctx context.Context, base *url.URL, b *batch) error {
	// Pushes have failed, but none of them may be retried, so there is nothing to send.
	if len(b.remaining) == 0 {
		return nil
	}
	body, err := json.Marshal(b.body())
	if err != nil {
		return permanentError{err}
	}
	var response struct {
		Results []batchResult `json:"results"`
	}
	err = p.call(ctx, request{url: base.JoinPath("v1/push"), body: body}, &response)
	if err == nil && len(response.Results) != len(b.remaining) {
		err = fmt.Errorf("%w: %d results came", errProtocol, len(response.Results))
	}
	if err != nil {
		b.recordFailure(err)
		return err
	}
	b.hasResults = true
	return b.recordResults(response.Results)
}

// recordFailure records that a whole request failed with err. It sets the result of each remaining
// push, and removes the pushes that must not be retried from b.remaining.
func (b *batch) recordFailure(err error) {
	serverErr, ok := errors.AsType[*Error](err)
	if !ok {
		serverErr = &Error{Code: CodeUnknown, Message: err.Error()}
	}
	for _, i := range b.remaining {
		b.results[i] = Result{Key: b.pushes[i].Key, Err: withUnknownOutcome(serverErr, b.maybeStored[i])}
		b.maybeStored[i] = b.maybeStored[i] || mayBeStored(err)
	}
	b.remaining = slices.DeleteFunc(b.remaining, func(i int) bool { return !b.pushes[i].isRetryable() })
}

// recordResults records the results of the pushes that were just sent. The pushes that need a retry
// stay in b.remaining. It returns the error of the first push that needs a retry, or nil.
func (b *batch) recordResults(results []batchResult) (retryErr error) {
	sent := b.remaining
	b.remaining = nil
	hasRetry := map[string]bool{} // keys with a push that will be retried
	// hasInvalidPush has the keys with a push that the server refused as invalid. Every attempt
	// must have refused that push, and so skipped the later pushes to the same key. Those later
	// pushes were therefore certainly not stored.
	hasInvalidPush := map[string]bool{}
	for n, i := range sent {
		push, r := &b.pushes[i], &results[n]
		hasInvalidPush[push.Key] = hasInvalidPush[push.Key] || r.Error != nil && r.Error.isInvalidMessage()
		b.results[i] = r.result(push.Key, b.maybeStored[i] && !hasInvalidPush[push.Key])
		skipped := r.Error != nil && r.Error.Code == CodeSkipped && hasRetry[push.Key]
		if r.Error == nil || !push.isRetryable() || !r.Error.isTemporary() && !skipped {
			continue
		}
		hasRetry[push.Key] = true
		b.maybeStored[i] = b.maybeStored[i] || r.Error.Unknown()
		b.remaining = append(b.remaining, i)
		if retryErr == nil {
			retryErr = r.Error
		}
	}
	return retryErr
}

// body returns the request body for the remaining pushes of b.
func (b *batch) body() batchBody {
	items := make([]batchItem, len(b.remaining))
	for n, i := range b.remaining {
		push := &b.pushes[i]
		items[n] = batchItem{
			Key: push.Key, Base64: base64.StdEncoding.EncodeToString(push.Payload), IdempotencyKey: push.IdempotencyKey,
			Expire: wholeSeconds(push.Expire), WakeAfter: wholeSeconds(push.WakeAfter), Tags: push.Tags, Phone: push.Phone, Priority: push.Priority,
			Replace: push.Replace, Edit: push.Edit, At: push.At.UTC(), Delay: wholeSeconds(push.Delay), Schedule: push.Schedule,
		}
	}
	return batchBody{items}
}

// batchBody is the JSON body of a batch request.
type batchBody struct {
	Messages []batchItem `json:"messages"`
}

type batchItem struct {
	Key            string `json:"key"`
	Base64         string `json:"base64"` // base64 preserves arbitrary bytes
	Expire         *int64 `json:"expire,omitempty"`
	WakeAfter      *int64 `json:"wake_after,omitempty"`
	IdempotencyKey string `json:"idempotency_key,omitempty"`

	Tags     map[string]string `json:"tags,omitempty"`
	Replace  string            `json:"replace,omitempty"`
	Edit     string            `json:"edit,omitempty"`
	At       time.Time         `json:"at,omitzero"`
	Delay    *int64            `json:"delay,omitempty"`
	Schedule string            `json:"schedule,omitempty"`
	Phone    PhoneOptions      `json:"phone,omitzero"`
	Priority Priority          `json:"priority,omitempty"`
}

type batchResult struct {
	Receipt
	Error *Error `json:"error"`
}

// result converts r to the Result of a push to key. maybeStored means that an earlier attempt may
// have stored the message.
func (r *batchResult) result(key string, maybeStored bool) Result {
	if r.Error != nil {
		return Result{Key: key, Err: withUnknownOutcome(r.Error, maybeStored)}
	}
	return Result{Key: key, Receipt: r.Receipt}
}
