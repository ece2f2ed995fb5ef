package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/outbound"
)

const (
	// maxWait is the longest wait that a backend can ask for. It is also the wait after the status
	// 410, with which a backend asks the sender to disable the endpoint. A disabled endpoint could
	// not be enabled again, so the sender keeps the events and retries rarely instead.
	maxWait = time.Hour
	// maxResponseBytes is how much of a response is read, so that the connection can be reused.
	maxResponseBytes = 64 << 10
)

// post sends a batch. It returns the status of the response or 0, and an error unless the status is
// 2xx. The error never contains the URL, which may have a secret in it.
func (s *Sender) post(ctx context.Context, to Endpoint, b *batch) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, to.Timeout)
	defer cancel()
	body, id, timestamp := b.body(), b.id(), strconv.FormatInt(time.Now().Unix(), 10)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, to.URL, bytes.NewReader(body))
	if err != nil {
		return 0, outbound.WithoutURL(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", s.cfg.UserAgent)
	r.Header.Set("Webhook-Id", id)
	r.Header.Set("Webhook-Timestamp", timestamp)
	r.Header.Set("Webhook-Signature", sign(to.Keys, id, timestamp, body))
	// This lets net/http repeat the request if the backend has just closed an idle connection. The
	// header itself is not sent.
	r.Header["Idempotency-Key"] = nil
	response, err := s.client.Do(r)
	if errors.Is(err, context.DeadlineExceeded) {
		return 0, fmt.Errorf("the backend has not answered within webhook.timeout (%v)", to.Timeout)
	}
	if err != nil {
		return 0, outbound.WithoutURL(err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes) // Only the status matters.
	status = response.StatusCode
	if status/100 != 2 {
		return status, &refusal{status, outbound.RetryAfter(response.Header, maxWait)}
	}
	return status, nil
}

// sign returns the value of the header webhook-signature, as Standard Webhooks defines it.
func sign(keys [][]byte, id, timestamp string, body []byte) string {
	signatures := make([]string, len(keys))
	for i, key := range keys {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(id + "." + timestamp + "."))
		mac.Write(body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	return strings.Join(signatures, " ")
}

// refusal is a response whose status is not 2xx.
type refusal struct {
	status     int
	retryAfter time.Duration // from the header Retry-After; 0 if there is none
}

func (r *refusal) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("the backend answers %d %s", r.status, http.StatusText(r.status)))
	switch {
	case r.status == http.StatusGone:
		return text + "; the node tries again once an hour, or after a reload"
	case r.status/100 == 3:
		return text + "; redirects are not followed, so set webhook.url to the final address"
	}
	return text
}

// requestedWait returns how long the backend wants the sender to wait after the given failure.
func requestedWait(err error) time.Duration {
	switch r, ok := errors.AsType[*refusal](err); {
	case !ok:
		return 0
	case r.status == http.StatusGone:
		return maxWait
	default:
		return r.retryAfter
	}
}
