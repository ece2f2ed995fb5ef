package send

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message/grant"
	"gopush/internal/store"
	"gopush/internal/web"
)

// Routes returns the route of the admin listeners that sends test notifications.
func (s *Service) Routes() []web.Route {
	return []web.Route{{Pattern: "POST /v1/users/{user}/phones/test", Backend: true, Audit: "test phones", JSON: devices.ForUser(s.serveTest)}}
}

func (s *Service) serveTest(r *http.Request, user string) (any, error) {
	rows, err := s.cfg.Devices.DescribePhones(r.Context(), user, func(phone *devices.Device, row *devices.PhoneJSON) {
		a := s.sendTest(r.Context(), phone)
		row.Outcome, row.Status, row.Reason, row.Remedy = a.Outcome, a.Status, a.Reason, a.Remedy
		if a.Err != nil {
			row.Error = a.Err.Error()
		}
	})
	return web.Audited{Response: map[string]any{"results": rows}, Result: map[string]int{"tested": len(rows)}}, err
}

var errRevoked = errors.New("the tokens of the user were revoked, and no message notifies the user after a revocation")

// sendTest sends a notification to a phone now, without a job. The test succeeds only if real
// notifications would be sent too.
func (s *Service) sendTest(ctx context.Context, phone *devices.Device) provider.Answer {
	q, err := s.queueOf(phone)
	if err != nil {
		return provider.Unsent(err)
	}
	switch isBanned, err := s.cfg.Audience.IsBanned(ctx, phone.Credential.User); {
	case err != nil:
		return provider.Unsent(err)
	case isBanned:
		return provider.Answer{Outcome: provider.Refused, Err: errRevoked, Remedy: devices.RevokedRemedy}
	}
	confirm := func() error { return s.cfg.Audience.CheckCredential(ctx, "", &phone.Credential) }
	a := s.awaitReceipt(ctx, phone, q.send(ctx, s.newNotification(phone, provider.TestMessage()), grant.Grant{}, confirm))
	switch a.Outcome {
	case provider.Gone:
		_, err := s.cfg.Devices.RemoveGone(ctx, phone, a)
		s.noteError(ctx, err)
	case provider.Accepted:
		if err := q.endPause(ctx, phone.ID); err != nil {
			a.Remedy = fmt.Sprintf("The phone may still be paused (%v). Repeat the test.", err)
		}
	}
	return a
}

// endPause lets a device get requests again. Its waiting jobs notice that at their next attempt.
func (q *queue) endPause(ctx context.Context, id devices.ID) error {
	_, fingerprint := q.provider()
	pause := pauseItem(id, fingerprint, time.Time{})
	pause.Version = store.AnyVersion
	return q.cfg.Items.DeleteItems(ctx, []store.Item{pause})
}

// testReceiptWait is how long a test notification waits for its receipt.
const testReceiptWait = 4 * time.Second

// awaitReceipt returns the final answer for a test notification to p, whose first answer is a.
// Wrong credentials often appear only in the receipt.
func (s *Service) awaitReceipt(ctx context.Context, p *devices.Device, a provider.Answer) provider.Answer {
	app := s.cfg.Devices.FindApp(p.App)
	if a.Ticket == "" || app == nil {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, testReceiptWait)
	defer cancel()
	for ; ctx.Err() == nil; sleep.For(ctx, time.Second) {
		// After an error, the receipt counts as late.
		answers, _ := app.Receipts(ctx, []string{a.Ticket})
		if final, isReady := answers[a.Ticket]; isReady {
			return final
		}
	}
	a.Remedy = `Expo has no receipt yet. If nothing arrives, check the keys with "eas credentials".`
	return a
}
