package provider

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"gopush/internal/base/outbound"
)

// mismatchWait is the pause of a phone whose token does not fit the app's settings. The services
// forbid repeating such a request, so it normally waits until the settings change.
const mismatchWait = 24 * time.Hour

// newFailure returns the answer for a response that is not a success. The outcome is Failed, so a
// response that no provider recognizes loses neither the token nor the notification.
func newFailure(response *http.Response, reason, detail, token string) Answer {
	status, secret := response.StatusCode, token+" "+bearerOf(response.Request)
	a := Answer{Outcome: Failed, Status: status, Reason: Sanitize(reason, secret), RetryAfter: outbound.RetryAfter(response.Header, MaxRetryAfter)}
	text := strings.TrimSpace(fmt.Sprint("the response was ", status, " ", http.StatusText(status)))
	if said := strings.Trim(a.Reason+": "+Sanitize(detail, secret), ": "); said != "" {
		text += " (" + said + ")"
	}
	a.Err = errors.New(text)
	switch {
	case status == http.StatusTooManyRequests:
		a.Remedy = "The service limits the rate of notifications. Try again later."
	case status >= 500:
		a.IsForThisOnly = true
		a.Remedy = "The service has a problem. Try again later."
	case reason == "":
		a.Remedy = "The response does not seem to come from the service. Check the app's url, and any proxy."
	}
	return a
}

func (a *Answer) setGone() {
	a.Outcome, a.Remedy = Gone, "The app was uninstalled, or has a new token. Open the app, so that it registers again."
}

func (a *Answer) setRefused() {
	a.Outcome, a.Remedy = Refused, `Check the token that the app registers, and the option "phone" of the push.`
}

func (a *Answer) setMismatch(wait time.Duration, remedy string) {
	a.IsMismatch, a.RetryAfter, a.Remedy = true, wait, remedy
}
