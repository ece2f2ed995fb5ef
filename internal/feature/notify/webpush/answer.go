package webpush

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/outbound"
	"gopush/internal/feature/notify/provider"
)

// fcmRetryAfter is the wait that FCM documents for the status 429 without Retry-After.
const fcmRetryAfter = time.Minute

// newAnswer classifies the response of a push service for browsers.
func newAnswer(r *http.Request, response *http.Response, body []byte) provider.Answer {
	status, header := response.StatusCode, response.Header
	a := provider.Answer{Outcome: outcomeOf(status), Status: status, RetryAfter: outbound.RetryAfter(header, provider.MaxRetryAfter)}
	// Microsoft also uses a successful status for a notification that it has discarded.
	switch fate := wnsStatus(header); {
	case a.Outcome == provider.Accepted && fate == "channelthrottled":
		a.Outcome = provider.Failed
	case a.Outcome == provider.Accepted && fate == "dropped":
		a.Outcome = provider.Refused
	case a.Outcome == provider.Accepted:
		return a
	case status == http.StatusTooManyRequests && isFCM(r.URL):
		a.RetryAfter = cmp.Or(a.RetryAfter, fcmRetryAfter)
	}
	text := strings.TrimSpace(strconv.Itoa(status) + " " + http.StatusText(status))
	a.Reason = provider.Sanitize(findReason(header, body), r.URL.RequestURI()+" "+r.Header.Get("Authorization"))
	if a.Reason != "" {
		text += " (" + a.Reason + ")"
	}
	a.Err = fmt.Errorf("the response was %s%s", text, adviceFor(status))
	return a
}

func outcomeOf(status int) provider.Outcome {
	switch {
	case status/100 == 2:
		return provider.Accepted
	case status == http.StatusNotFound, status == http.StatusGone:
		return provider.Gone
	// Microsoft's service uses 406 for a sender that exceeds its rate.
	case status/100 == 5, status == http.StatusTooManyRequests, status == http.StatusRequestTimeout, status == http.StatusNotAcceptable:
		return provider.Failed
	}
	return provider.Refused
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
