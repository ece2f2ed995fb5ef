package admin

import (
	"context"
	"slices"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/positions"
	"gopush/internal/gateway/records"
	"gopush/internal/web"
)

// An account is a user with the facts that apply to all keys.
type account struct {
	user string
	why.Account
}

func (e *explainer) readAccount(ctx context.Context, user string) (*account, error) {
	a := &account{user, why.Account{CanNotify: e.cfg.Devices.IsOn(), RevokedAt: e.cfg.Users.RevokedAt(user)}}
	a.HasEvents = e.cfg.Wake.HasEvents()
	a.ErasedAt = e.cfg.Users.ErasedAt(user)
	banned, err := e.cfg.Users.Banned(ctx, []string{user})
	if err != nil {
		return nil, err
	}
	a.IsBanned = len(banned) > 0
	phones, err := e.cfg.Devices.PhonesOf(ctx, []string{user})
	if err != nil {
		return nil, err
	}
	for _, p := range phones[user] {
		a.Phones = append(a.Phones, why.Phone{ID: string(p.ID.InKey()), Label: p.Label(), Since: time.UnixMilli(p.Since)})
	}
	a.HadPhone, err = e.cfg.Devices.HadPhone(ctx, user)
	return a, err
}

// addRecipient sets f.Recipient for the messages in a range of IDs. Call it after reading
// f.Deadlines.
func (e *explainer) addRecipient(ctx context.Context, f *why.Facts, a *account, from, to int64) (err error) {
	r := &why.Recipient{User: records.UserOf(a.user), Account: a.Account, RecordedSince: f.Now.Add(-wake.MinRetention)}
	f.Recipient = r
	isOwner := slices.Contains(e.cfg.Access().ReservedFor(f.Key), a.user)
	if isOwner {
		r.IsMember, r.RecordedSince = true, f.Now.Add(-notify.Retention)
	}
	if r.Marks, err = e.cfg.Receipts.MarksOf(ctx, f.Key, a.user); err != nil {
		return err
	}
	if err := e.addMembership(ctx, r, f.Key, a.user); err != nil {
		return err
	}
	// An API key with prefixes could otherwise look up the ban and the phones of any user.
	if !r.IsMember && web.LimitOf(ctx) != nil {
		r.Account = why.Account{CanNotify: a.CanNotify, HasEvents: a.HasEvents}
	}
	if f.IsReplaced { // The question is then about one message.
		if r.Successor, err = e.cfg.Wake.Successor(ctx, f.Key, to); err != nil {
			return err
		}
	}
	reports, err := e.cfg.Wake.ReportsFor(ctx, f.Key, a.user, from, to)
	if err != nil {
		return err
	}
	if isOwner && e.cfg.Access().IsPersonalInbox(f.Key) {
		if r.Skips, err = e.cfg.Wake.Skips(ctx, f.Key, from, to); err != nil {
			return err
		}
	}
	if isOwner { // The events of an announcement are too large to search.
		err = e.cfg.Wake.AddWebhookResults(ctx, reports)
	}
	for i := range reports {
		r.WakeUps = append(r.WakeUps, convertWakeUp(&reports[i]))
	}
	return err
}

// addMembership adds the positions and the browsers that user has in key to r.
func (e *explainer) addMembership(ctx context.Context, r *why.Recipient, key, user string) error {
	page, err := e.cfg.Receipts.List(ctx, positions.Query{Key: key, User: user})
	if err != nil {
		return err
	}
	for _, p := range page.Receipts {
		r.Positions = append(r.Positions, e.convertPosition(key, p))
		if p.IsReadMarker() {
			r.ReadUpTo = p.Acknowledged
		} else {
			r.DeliveredUpTo = max(r.DeliveredUpTo, p.Acknowledged)
		}
	}
	browsers, err := e.cfg.Devices.Browsers(ctx, []devices.BrowserQuery{{Key: key, User: user}})
	if err != nil {
		return err
	}
	r.Phones = slices.Clone(r.Phones) // The other keys share the account.
	for _, d := range browsers[0].Devices {
		if !slices.ContainsFunc(r.Phones, func(p why.Phone) bool { return p.ID == string(d.ID) }) {
			r.Phones = append(r.Phones, why.Phone{ID: string(d.ID), Label: d.Label(), Renewed: time.UnixMilli(d.Renewed)})
		}
	}
	r.IsMember = r.IsMember || len(page.Receipts) > 0 || len(browsers[0].Devices) > 0
	return nil
}

// convertPosition returns a position in key, without its marks.
func (e *explainer) convertPosition(key string, r positions.Receipt) why.Position {
	p := why.Position{Holder: r.Holder, ID: r.Acknowledged, Time: r.Time}
	// An owner needs no enrolment, so the same request means that the user has read everything.
	if r.EnrolledAt != 0 && !slices.Contains(e.cfg.Access().ReservedFor(key), r.User) {
		p.EnrolledAt = r.EnrolledAt
	}
	return p
}

func convertWakeUp(r *wake.Report) why.WakeUp {
	w := why.WakeUp{First: r.Message, Last: r.Last, Time: r.Time, IsOmitted: r.IsOmitted, Results: map[string]why.Notification{}}
	w.Event = eventOf(r)
	for _, result := range mergeSkips(r.Results) {
		if id := devices.ID(result.Target); id.IsValid() {
			w.Results[string(id.InKey())] = withResult(why.Notification{Receiver: result.Receiver, Label: result.Label, Remedy: result.Remedy}, &result)
		}
	}
	return w
}
