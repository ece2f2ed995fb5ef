package webpush

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	// maxResponseBytes is how much of a response is read, so that the connection can be reused.
	maxResponseBytes = 16 << 10
	// maxRetryAfter is the longest wait that a push service can ask for.
	maxRetryAfter = 24 * time.Hour
	// connectTimeout limits an attempt to connect. The request's timeout is not enough, because
	// net/http keeps connecting after the request has ended.
	connectTimeout = 30 * time.Second
)

// newClient returns the client for one push service. It follows no redirects and uses no proxy,
// because either would bypass the checks of the URL and of the address.
func newClient(service pushService, roots *x509.CertPool) *http.Client {
	dialer := &net.Dialer{
		Timeout: connectTimeout,
		Control: func(_, address string, _ syscall.RawConn) error { return service.checkAddress(address) },
	}
	return &http.Client{
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{
			DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: connectTimeout,
			MaxConnsPerHost: maxActiveJobs, MaxIdleConns: maxActiveJobs, MaxIdleConnsPerHost: maxActiveJobs, IdleConnTimeout: time.Minute,
			MaxResponseHeaderBytes: maxResponseBytes, DisableCompression: true,
			// Without pings, all requests would keep using a connection that has silently died.
			ForceAttemptHTTP2: true, HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second},
		},
	}
}

// notification is what the node sends to one browser.
type notification struct {
	to      endpoint
	keys    browserKeys
	key     string
	content []byte
	expires time.Time // when the message expires
}

// topic returns the Topic header, with which a push service replaces an older notification of the
// same key that it still holds. The service must not be able to guess the key from it.
func (n *notification) topic() string {
	mac := hmac.New(sha256.New, n.keys.Auth)
	mac.Write([]byte("topic " + n.key))
	// RFC 8030, section 5.4, allows 32 characters, which encode 24 bytes.
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:24])
}

// newRequest returns the request for a notification: RFC 8030, section 5.
func (s *Service) newRequest(ctx context.Context, n *notification) (*http.Request, error) {
	key, err := s.key.get(ctx)
	if err != nil {
		return nil, err
	}
	authorization, err := key.authorization("https://"+n.to.host, s.cfg.Contact, time.Now())
	if err != nil {
		return nil, err
	}
	body, err := n.keys.encrypt(n.content)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequest(http.MethodPost, n.to.url, bytes.NewReader(body))
	if err != nil {
		return nil, withoutURL(err)
	}
	settings := s.cfg.Settings()
	ttl := max(min(settings.TTL, time.Until(n.expires)), 0)
	r.Header = http.Header{
		"Authorization":    {authorization},
		"Content-Encoding": {"aes128gcm"},
		"Content-Type":     {"application/octet-stream"},
		"Ttl":              {strconv.Itoa(int(ttl.Seconds()))},
		"Topic":            {n.topic()},
		"Urgency":          {settings.Urgency},
		"User-Agent":       {s.cfg.UserAgent},
		// This lets net/http repeat the request if the service has just closed an idle connection. The
		// header itself is not sent.
		"Idempotency-Key": nil,
	}
	return r, nil
}

// outcome classifies the result of a request. It is also the value of a label in the metrics.
type outcome string

const (
	accepted outcome = "accepted"
	gone     outcome = "gone"    // The subscription has ended.
	refused  outcome = "refused" // Repeating the request would not help.
	failed   outcome = "failed"  // The request is repeated later.
)

// answer is the result of a request.
type answer struct {
	outcome    outcome
	status     int           // 0 if there was no response
	retryAfter time.Duration // from the header Retry-After; 0 if there is none
	err        error         // nil if the request was accepted; never contains the endpoint's path
}

// post sends a request to a push service.
func post(ctx context.Context, client *http.Client, r *http.Request, timeout time.Duration) answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := client.Do(r.WithContext(ctx))
	switch {
	case err != nil && ctx.Err() != nil:
		return answer{outcome: failed, err: fmt.Errorf("there was no response within webpush.timeout (%v)", timeout)}
	case err != nil:
		return answer{outcome: failed, err: withoutURL(err)}
	}
	defer response.Body.Close()
	// Discard the body instead of logging it, because it may contain the secret URL of the
	// endpoint.
	_, _ = io.CopyN(io.Discard, response.Body, maxResponseBytes)
	status := response.StatusCode
	a := answer{outcome: outcomeOf(status), status: status, retryAfter: parseRetryAfter(response.Header.Get("Retry-After"))}
	if a.outcome != accepted {
		a.err = fmt.Errorf("the response was %s%s", strings.TrimSpace(strconv.Itoa(status)+" "+http.StatusText(status)), adviceFor(status))
	}
	return a
}

func outcomeOf(status int) outcome {
	switch {
	case status/100 == 2:
		return accepted
	case status == http.StatusNotFound, status == http.StatusGone:
		return gone
	// Microsoft's service uses 406 for a sender that exceeds its rate.
	case status/100 == 5, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout, status == http.StatusNotAcceptable:
		return failed
	}
	return refused
}

func adviceFor(status int) string {
	switch {
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return "; the browser may have subscribed with another VAPID key, or webpush.contact or the node's clock is wrong"
	case status/100 == 3:
		return "; redirects are not followed"
	}
	return ""
}

func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// parseRetryAfter converts seconds or a date (RFC 9110, section 10.2.3) to a wait of at most
// maxRetryAfter. It returns 0 for any other value.
func parseRetryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if date, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(date), 0), maxRetryAfter)
	}
	return 0
}
