package webpush

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/wake"
)

// resultBytes is about the size of a stored result without its key, user and error.
const resultBytes = 250

// addResult records an answer for operators. A failure to record it does not affect the job.
func (s *Service) addResult(ctx context.Context, j *job, sub *subscription, a provider.Answer) {
	if results := s.appendResult(nil, j, sub, a); len(results) > 0 {
		s.noteError(ctx, s.cfg.AddResults(ctx, j.Key, j.First, results...))
	}
}

// appendResult appends the result for an answer, and charges it to the owner of the subscription.
// If there is no room for that owner, it appends nothing.
func (s *Service) appendResult(results []wake.Result, j *job, sub *subscription, a provider.Answer) []wake.Result {
	if j.IsBadge || s.cfg.Quota.Check(sub.Credential.payer(), quota.WebPush) != nil {
		return results
	}
	r := wake.Result{
		Receiver: sub.host(), User: sub.Credential.User, Target: string(sub.id), Time: time.Now(), Keep: cmp.Or(j.Keep, wake.Retention),
		Status: a.Status, Reason: a.Reason, IsRetried: a.Outcome == provider.Failed, IsRemoved: sub.isRemoved,
		IsPhone: sub.App != "",
	}
	if r.IsPhone {
		r.Receiver, r.Remedy = sub.App, a.Remedy
	}
	if a.Err != nil {
		r.Error = a.Err.Error()
	}
	if j.Failures == 0 { // The result of a later attempt replaces this one.
		s.cfg.Quota.Charge(sub.Credential.payer(), quota.Timed(quota.WebPush, j.Key, resultBytes+len(j.Key)+2*len(r.User)+len(r.Error)+len(r.Remedy), r.Keep))
	}
	return append(results, r)
}

// host returns the host of the subscription's push service. The rest of the endpoint is a secret.
func (s *subscription) host() string {
	u, err := url.Parse(s.Endpoint)
	if err != nil {
		return ""
	}
	return strings.ToLower(u.Host)
}

// shortToken returns enough of a phone's token for a person to recognize it.
func (s *subscription) shortToken() string {
	if s.App == "" {
		return s.host()
	}
	return "…" + s.Endpoint[len(s.Endpoint)-min(len(s.Endpoint)/4, 6):]
}
