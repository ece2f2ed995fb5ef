package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// Notification tells a receiver that users have not acknowledged a message in time.
type Notification struct {
	State    string   `json:"state"`              // due, queued, accepted, failed or stored
	Via      string   `json:"via,omitempty"`      // webhook, webpush, phone or events; absent while it is due
	Receiver string   `json:"receiver,omitempty"` // the host of the push service, or the name of the app
	Users    []string `json:"users,omitempty"`
	// Message is the ID of the message that has caused the notification. It may differ from the
	// explained message, which the notification then covers. It is absent while the state is due.
	Message string `json:"message,omitempty"`
	// Time is the deadline while the notification is due. Later it is the time of the latest attempt
	// or, if that is not known, the time at which the deadline was handled.
	Time   time.Time `json:"time"`
	Status int       `json:"status,omitempty"` // the HTTP status of the receiver's answer
	Error  string    `json:"error,omitempty"`
}

func convertNotifications(source []why.Notification) (all []Notification) {
	for _, n := range source {
		row := Notification{
			State: string(n.State), Via: n.Via, Receiver: n.Receiver, Users: n.Users, Time: n.Time.UTC(), Status: n.Status, Error: n.Error,
		}
		if n.State != why.Due {
			row.Message = message.FormatID(n.First)
		}
		all = append(all, row)
	}
	return all
}

// addNotifications adds to f the deadlines and notifications of the messages in a range of IDs.
func (e *explainer) addNotifications(ctx context.Context, f *why.Facts, user string, from, to int64) (err error) {
	f.HasPhoneApps = len(e.cfg.Devices.Apps()) > 0
	from = oldestFirstID(f.Stored, from, to)
	// Read the deadlines before the wake-ups. A deadline is removed only after its wake-up is
	// recorded, so in this order at least one of the two is found.
	if f.Deadlines, err = e.cfg.Wake.Due(ctx, f.Key, from, to); err != nil {
		return err
	}
	reports, err := e.cfg.Wake.Reports(ctx, f.Key, from, to)
	for i := range reports {
		f.Notifications = append(f.Notifications, notificationsOf(&reports[i])...)
		isOmitted := func(r notify.Result) bool { return r.Skip == notify.SkipOmitted }
		if reports[i].IsOmitted || slices.ContainsFunc(reports[i].Results, isOmitted) {
			f.Omitted = append(f.Omitted, reports[i].Message)
		}
	}
	user = cmp.Or(user, e.soleOwnerOf(f.Key))
	if err != nil || user == "" || !f.HasPhoneApps && !f.Policy.IsInbox {
		return err
	}
	account, err := e.readAccount(ctx, user)
	if err != nil {
		return err
	}
	return e.addRecipient(ctx, f, account, from, to)
}

// oldestFirstID lowers the start of a range of IDs, so that the range includes the original IDs of
// its edited messages. Wake-ups refer to these original IDs.
func oldestFirstID(stored []why.Message, from, to int64) int64 {
	oldest := from
	for _, m := range stored {
		if from <= m.ID && m.ID <= to {
			oldest = min(oldest, m.First)
		}
	}
	return oldest
}

// eventOf describes the backend's event for a wake-up. The State is empty if there was no event.
func eventOf(r *wake.Report) why.Notification {
	n := why.Notification{First: r.Message, Last: r.Last, Via: why.ViaWebhook, Users: recordedUsers(r.Users...), Time: r.Time}
	switch {
	case r.Webhook != nil:
		return withResult(n, r.Webhook)
	case r.IsEventWaiting:
		n.State = why.Queued
	case r.EventID != "":
		n.Via, n.State = why.ViaEvents, why.Stored
	}
	return n
}

// mergeSkips returns one result for each device. A device can have two stored results, in this
// order: the push service's last answer, and the reason why the node gave up the notification. If
// there is no answer, the merged result has only the reason, and its time is zero.
func mergeSkips(results []notify.Result) (merged []notify.Result) {
	for _, r := range results {
		r.Target = strings.TrimSuffix(r.Target, notify.SkipSuffix)
		switch last := len(merged) - 1; {
		case r.Skip == "":
			merged = append(merged, r)
		case last >= 0 && merged[last].Target == r.Target:
			merged[last].Skip, merged[last].IsRetried = r.Skip, false
		default:
			merged = append(merged, notify.Result{Receiver: r.Receiver, Label: r.Label, Target: r.Target, Skip: r.Skip})
		}
	}
	return merged
}

func wasNeverTried(r *notify.Result) bool { return r.Skip != "" && r.Time.IsZero() }

// notificationsOf returns the notifications that a wake-up has caused.
func notificationsOf(r *wake.Report) (all []why.Notification) {
	if event := eventOf(r); event.State != "" {
		all = append(all, event)
	}
	for _, result := range mergeSkips(r.Results) {
		if wasNeverTried(&result) {
			continue
		}
		n := why.Notification{First: r.Message, Last: r.Last, Time: r.Time}
		n.Via, n.Receiver, n.Users = why.ViaWebPush, result.Receiver, recordedUsers(result.User)
		if result.IsPhone {
			n.Via, n.Remedy = why.ViaPhone, result.Remedy
		}
		all = append(all, withResult(n, &result))
	}
	return all
}

func withResult(n why.Notification, r *notify.Result) why.Notification {
	n.Skip = r.Skip
	if wasNeverTried(r) {
		return n
	}
	n.State, n.Status, n.Error = why.Accepted, r.Status, r.Error
	if r.Error != "" {
		n.State = why.Failed
	}
	n.Reason, n.IsRetried, n.IsRemoved = r.Reason, r.IsRetried, r.IsRemoved
	n.IsPaused = r.IsPaused
	if !r.Time.IsZero() {
		n.Time = r.Time
	}
	return n
}

// recordedUsers converts users with records.UserOf. It omits the user "", which stands for the
// clients without a user.
func recordedUsers(users ...string) (all []string) {
	for _, user := range users {
		if user != "" {
			all = append(all, records.UserOf(user))
		}
	}
	return all
}
