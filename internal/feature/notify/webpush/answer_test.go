package webpush

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"gopush/internal/feature/notify/provider"
)

func TestAnswersOfTheKnownServices(t *testing.T) {
	t.Parallel()
	const (
		fcm   = "https://fcm.googleapis.com/wp/dGhlLXNlY3JldA:APA91bHsecret"
		other = "https://push.example.com/w/?token=dGhlLXNlY3JldA%2bAPA91bHsecret"
	)
	for _, c := range []struct {
		endpoint   string
		status     int
		header     http.Header
		body       string
		outcome    provider.Outcome
		reason     string
		retryAfter time.Duration
	}{
		{other, 403, nil, `{"reason":"BadJwtToken"}`, provider.Refused, "BadJwtToken", 0},
		{other, 401, nil, `{"code":401,"errno":109,"error":"Unauthorized","message":"VAPID public key mismatch"}`, provider.Refused, "errno 109: VAPID public key mismatch", 0},
		{other, 400, http.Header{"X-Wns-Error-Description": {"Ttl value conflicts."}, "X-Wns-Status": {"dropped"}}, "", provider.Refused, "Ttl value conflicts.", 0},
		{other, 200, http.Header{"X-Wns-Notificationstatus": {"channelThrottled"}}, "", provider.Failed, "channelthrottled", 0},
		{other, 200, http.Header{"X-Wns-Status": {"dropped"}}, "", provider.Refused, "dropped", 0},
		{other, 201, http.Header{"X-Wns-Status": {"received"}}, "", provider.Accepted, "", 0},
		{other, 404, nil, "no\x1b[31m dGhlLXNlY3JldA+APA91bHsecret\r\n", provider.Gone, "no [31m …+…", 0},
		{other, 429, nil, "", provider.Failed, "", 0},
		{fcm, 429, nil, "", provider.Failed, "", time.Minute},
		{fcm, 429, http.Header{"Retry-After": {"5"}}, "", provider.Failed, "", 5 * time.Second},
		{fcm, 403, nil, "the VAPID credentials do not correspond.\n", provider.Refused, "the VAPID credentials do not correspond.", 0},
		{fcm, 400, nil, "<HTML><style>a{}</style>\n<H1>UnauthorizedRegistration</H1></HTML>", provider.Refused, "UnauthorizedRegistration", 0},
	} {
		a := newAnswer(httptest.NewRequest("POST", c.endpoint, nil), &http.Response{StatusCode: c.status, Header: c.header}, []byte(c.body))
		if a.Outcome != c.outcome || a.Reason != c.reason || a.RetryAfter != c.retryAfter {
			t.Errorf("%d %v %q gives %+v, want %s, %q and %v", c.status, c.header, c.body, a, c.outcome, c.reason, c.retryAfter)
		}
		if (a.Err == nil) != (c.outcome == provider.Accepted) || a.Err != nil && !strings.Contains(a.Err.Error(), c.reason) {
			t.Errorf("%d %v %q gives the error %v", c.status, c.header, c.body, a.Err)
		}
	}
}

func FuzzReason(f *testing.F) {
	const secret = "dGhlLXNlY3JldA"
	f.Add([]byte(`{"message":"no /` + secret + `","errno":1}`))
	f.Add([]byte("<p>\xff" + strings.Repeat("é", 200)))
	f.Fuzz(func(t *testing.T, body []byte) {
		got := provider.Sanitize(findReason(nil, body), "/push/"+secret)
		if len(got) > 240+len("…") || !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) || strings.Contains(got, secret) {
			t.Errorf("the reason in %q is %q", body, got)
		}
	})
}
