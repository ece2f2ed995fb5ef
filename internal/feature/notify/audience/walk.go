package audience

import (
	"context"
	"slices"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/positions"
)

// A walk reads the members of a large key: first those who have only a browser, and then those with
// positions. In this order, a user who gets a position meanwhile is not missed.
type walk struct {
	*Audience
	key   string
	visit func(Page) error
	// last is the page that is visited last. It collects the users for whom the key is reserved
	// (Page.Owners) and the anonymous user "". They are held back until the end, because any read
	// may find more of their positions or browsers.
	last     Page
	previous string // the user of the latest subscription
}

// Walk calls visit with all members of key, in pages. It stops at the first error.
func (a *Audience) Walk(ctx context.Context, key string, visit func(Page) error) error {
	w := &walk{Audience: a, key: key, visit: visit, last: a.newPage(key)}
	err := a.cfg.Devices.EachBrowserPage(ctx, key, func(browsers []*devices.Device) error { return w.visitBrowsers(ctx, browsers) })
	if err != nil {
		return err
	}
	for q := (positions.UserQuery{Key: key, Limit: PageSize}); ; {
		found, err := a.cfg.Positions.Users(ctx, []positions.UserQuery{q})
		if err != nil {
			return err
		}
		if err := w.visitUsers(ctx, found[0].Users); err != nil {
			return err
		}
		q.From = found[0].Next
		if q.From == "" {
			return w.visitPage(ctx, w.last)
		}
	}
}

// visitBrowsers visits the users of the browsers, unless they have positions.
func (w *walk) visitBrowsers(ctx context.Context, browsers []*devices.Device) error {
	var users []string
	for _, d := range browsers {
		w.last.HasBrowsers = true
		if user := d.Credential.User; user == "" {
			w.last.addBrowser(d)
		} else if user != w.previous {
			users, w.previous = append(users, user), user
		}
	}
	highest, err := w.highestOf(ctx, w.key, users)
	if err != nil {
		return err
	}
	var members []positions.UserPosition
	for i, user := range users {
		if highest[i] == positions.None {
			members = append(members, positions.UserPosition{User: user})
		}
	}
	return w.visitUsers(ctx, members)
}

func (w *walk) visitUsers(ctx context.Context, users []positions.UserPosition) error {
	p := w.newPage(w.key)
	p.IsPartial, p.HasBrowsers = true, w.last.HasBrowsers
	for _, u := range users {
		if u.User == "" || slices.Contains(p.Owners, u.User) {
			w.last.add(u.User, u.ID)
		} else {
			p.add(u.User, u.ID)
		}
	}
	if len(p.Members) == 0 {
		return nil
	}
	return w.visitPage(ctx, p)
}

func (w *walk) visitPage(ctx context.Context, p Page) error {
	pages := []Page{p}
	if err := w.complete(ctx, []string{w.key}, pages); err != nil {
		return err
	}
	return w.visit(pages[0])
}
