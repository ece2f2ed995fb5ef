package measure

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
)

// retryingPublisher is a publisher that retries each push until it is acknowledged. It pushes to
// its keys in turn, one message at a time. If the outcome of a push is unknown, it first checks
// whether the message was stored.
type retryingPublisher struct {
	admin   string
	http    *http.Client
	clock   clock
	keys    []*pushedKey
	payload []byte

	lastAckedAt atomic.Int64 // Unix time in ns at which the last acknowledged push was begun
	// Numbers of pushes that were refused or had an unknown outcome. These fields and err may be
	// read only after the method run has returned.
	refused, unknown int
	err              error
}

// pushedKey is a key that one publisher pushes to.
type pushedKey struct {
	number int
	name   string
	sent   *int64 // messages that were acknowledged
	// Unix time in ns at which the last acknowledged push was begun; 0 if there is none
	lastAckedAt atomic.Int64
}

func newRetryingPublisher(admin string, size int, c clock) *retryingPublisher {
	return &retryingPublisher{
		admin: admin, clock: c, payload: newPayload(size),
		http: &http.Client{Timeout: replyTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: 1}},
	}
}

// run pushes until ctx ends. It completes the push that is in progress at that time.
func (p *retryingPublisher) run(ctx context.Context) {
	defer p.http.CloseIdleConnections()
	for i := 0; ctx.Err() == nil; i++ {
		p.err = p.pushWithRetries(context.WithoutCancel(ctx), p.keys[i%len(p.keys)])
		if p.err != nil {
			return
		}
	}
}

// pushWithRetries pushes one message until it is acknowledged, for a minute at most.
func (p *retryingPublisher) pushWithRetries(ctx context.Context, k *pushedKey) error {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	stamp(p.payload, k.number, *k.sent+1, p.clock.now())
	for {
		start := time.Now()
		stored, err := p.pushOnce(ctx, k)
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("push to %s: %w", k.name, err)
		}
		if stored {
			*k.sent++
			k.lastAckedAt.Store(start.UnixNano())
			p.lastAckedAt.Store(start.UnixNano())
			return nil
		}
		sleep.For(ctx, failoverPollInterval)
	}
}

// pushOnce makes one attempt to push and reports whether the message was stored.
func (p *retryingPublisher) pushOnce(ctx context.Context, k *pushedKey) (stored bool, err error) {
	status, body, err := p.call(ctx, http.MethodPost, "/v1/push/"+k.name+"?expire=3600", p.payload)
	switch {
	case err == nil && status == http.StatusOK:
		return true, nil
	case err == nil && !bytes.Contains(body, []byte(`"unknown"`)) && !bytes.Contains(body, []byte(`"internal"`)):
		p.refused++
		return false, fmt.Errorf("%d %.100s", status, body)
	}
	p.unknown++
	return p.wasStored(ctx, k)
}

// wasStored reports whether the message of a push with an unknown outcome was stored, by reading
// the key's last message. No other publisher uses the key, so no later message can hide it. The
// message cannot be stored afterwards either, because the node that was writing it has ended.
func (p *retryingPublisher) wasStored(ctx context.Context, k *pushedKey) (bool, error) {
	status, body, err := p.call(ctx, http.MethodGet, "/v1/keys/"+k.name+"/messages?reverse=1&limit=1", nil)
	if err != nil || status != http.StatusOK {
		return false, fmt.Errorf("ask for the last message: %d %.100s %w", status, body, err)
	}
	var page struct {
		Messages []struct{ Payload json.RawMessage }
	}
	if err := json.Unmarshal(body, &page); err != nil || len(page.Messages) == 0 {
		return false, err
	}
	a, err := parsePayload(page.Messages[0].Payload)
	return a.seq == *k.sent+1, err
}

// call sends one HTTP request. An error means that there was no complete response.
func (p *retryingPublisher) call(ctx context.Context, method, path string, body []byte) (status int, reply []byte, err error) {
	return fetch(ctx, p.http, method, "http://"+p.admin+path, body)
}
