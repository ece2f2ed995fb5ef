package audience

import (
	"context"
	"maps"
	"slices"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
)

// PageSize is the maximum number of positions that are read at once for one key. The same limit
// applies to subscriptions.
const PageSize = 2000

// A Page has members of one key. The user "" stands for all clients without a user.
type Page struct {
	// Members maps each user to the highest ID that the user has acknowledged, or to 0.
	Members map[string]int64
	Owners  []string // the users for whom the key is reserved, who need not be members
	Banned  []string // those of the members and owners who must not be woken
	// InboxOwner is the owner if the key is a personal inbox, and otherwise empty.
	InboxOwner string
	// Phones holds the phones of the users who are members only because they have a phone. It may
	// also hold the phones of other users.
	Phones map[string][]*devices.Device

	HasBrowsers          bool // the key has subscriptions
	HasAnonymousBrowsers bool // some of them have no user
	// IsPartial means that the key has further members. Walk sets it in every page except the last.
	// Only the last page can contain the user "".
	IsPartial bool
}

func (a *Audience) newPage(key string) Page {
	access := a.cfg.Authority.Access()
	p := Page{Members: map[string]int64{}, Owners: access.ReservedFor(key)}
	if len(p.Owners) == 1 && access.IsPersonalInbox(key) {
		p.InboxOwner = p.Owners[0]
	}
	return p
}

func (p *Page) add(user string, position int64) { p.Members[user] = max(p.Members[user], position) }

func (p *Page) addBrowser(d *devices.Device) {
	p.add(d.Credential.User, 0)
	p.HasBrowsers = true
	p.HasAnonymousBrowsers = p.HasAnonymousBrowsers || d.Credential.User == ""
}

// A Query asks for the members of Key, if it has fewer than Limit positions and subscriptions.
type Query struct {
	Key   string
	Limit int
}

// List returns all members for each query. If a key has too many, its page is empty and partial.
func (a *Audience) List(ctx context.Context, queries []Query) ([]Page, error) {
	keys := make([]string, len(queries))
	forPositions := make([]positions.UserQuery, len(queries))
	forBrowsers := make([]devices.BrowserQuery, len(queries))
	for i, q := range queries {
		keys[i] = q.Key
		forPositions[i] = positions.UserQuery{Key: q.Key, Limit: q.Limit}
		forBrowsers[i] = devices.BrowserQuery{Key: q.Key, Limit: q.Limit}
	}
	users, err := a.cfg.Positions.Users(ctx, forPositions)
	if err != nil {
		return nil, err
	}
	browsers, err := a.cfg.Devices.Browsers(ctx, forBrowsers)
	if err != nil {
		return nil, err
	}
	pages := make([]Page, len(queries))
	for i, key := range keys {
		if users[i].Next != "" || browsers[i].Next != "" {
			pages[i].IsPartial = true
			continue
		}
		pages[i] = a.newPage(key)
		for _, u := range users[i].Users {
			pages[i].add(u.User, u.ID)
		}
		for _, d := range browsers[i].Devices {
			pages[i].addBrowser(d)
		}
	}
	return pages, a.complete(ctx, keys, pages)
}

// complete sets Page.Banned in all pages. In each page that is not partial, it first adds the key's
// owners who are members.
func (a *Audience) complete(ctx context.Context, keys []string, pages []Page) error {
	if err := a.addOwners(ctx, keys, pages); err != nil {
		return err
	}
	var users []string
	for i := range pages {
		users = append(users, pages[i].Owners...)
		users = slices.AppendSeq(users, maps.Keys(pages[i].Members))
	}
	banned, err := a.cfg.Users.Banned(ctx, users)
	slices.Sort(banned)
	for _, user := range slices.Compact(banned) {
		for i := range pages {
			if _, isMember := pages[i].Members[user]; isMember || slices.Contains(pages[i].Owners, user) {
				pages[i].Banned = append(pages[i].Banned, user)
			}
		}
	}
	return err
}

func (a *Audience) addOwners(ctx context.Context, keys []string, pages []Page) error {
	var users []string
	var pageOfUser []int
	for i := range pages {
		for _, user := range pages[i].Owners {
			if !pages[i].IsPartial && pages[i].InboxOwner != "" {
				pages[i].add(user, 0)
			}
			if _, isMember := pages[i].Members[user]; !isMember && !pages[i].IsPartial && a.cfg.Devices.IsOn() {
				users, pageOfUser = append(users, user), append(pageOfUser, i)
			}
		}
	}
	phones, err := a.cfg.Devices.PhonesOf(ctx, users)
	if err != nil {
		return err
	}
	var refs []devices.Ref
	var withPhones []int // indexes of users
	for n, user := range users {
		if len(phones[user]) > 0 {
			refs = append(refs, devices.Ref{Key: keys[pageOfUser[n]], ID: phones[user][0].ID})
			withPhones = append(withPhones, n)
		}
	}
	memberships, err := a.cfg.Devices.Memberships(ctx, refs)
	for i, m := range memberships {
		user, p := users[withPhones[i]], &pages[pageOfUser[withPhones[i]]]
		serves := func(phone *devices.Device) bool { return !a.isRemoved(NewTarget(refs[i].Key, phone), phone, m) }
		if slices.ContainsFunc(phones[user], serves) {
			p.add(user, 0)
			p.Phones = phones
		}
	}
	return err
}

// Find returns a page with the given users who are members of key. It does not look for browsers
// without a user, but assumes that some exist if the users include "".
func (a *Audience) Find(ctx context.Context, key string, users []string) (Page, error) {
	p := a.newPage(key)
	named := slices.DeleteFunc(slices.Clone(users), func(user string) bool { return user == "" })
	if len(named) < len(users) {
		p.HasBrowsers, p.HasAnonymousBrowsers = true, true
	}
	highest, err := a.highestOf(ctx, key, named)
	if err != nil {
		return p, err
	}
	queries := make([]devices.BrowserQuery, len(named))
	for i, user := range named {
		queries[i] = devices.BrowserQuery{Key: key, User: user}
	}
	browsers, err := a.cfg.Devices.Browsers(ctx, queries)
	if err != nil {
		return p, err
	}
	for i, user := range named {
		if highest[i] != positions.None {
			p.add(user, highest[i])
		}
		for _, d := range browsers[i].Devices {
			p.addBrowser(d)
		}
	}
	pages := []Page{p}
	err = a.complete(ctx, []string{key}, pages)
	return pages[0], err
}

func (a *Audience) highestOf(ctx context.Context, key string, users []string) ([]int64, error) {
	owners := make([]positions.Owner, len(users))
	for i, user := range users {
		owners[i] = positions.Owner{Key: key, Holder: message.Holder{User: user}}
	}
	return a.cfg.Positions.HighestOf(ctx, owners)
}
