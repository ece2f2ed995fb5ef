package devices

import (
	"net/http"
	"net/url"
	"strconv"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/web"
)

// Routes returns the routes of the admin listeners. They also work while Web Push is off.
func (s *Service) Routes() []web.Route {
	return []web.Route{
		{Pattern: "GET /v1/keys/{key}/webpush", Backend: true, Right: auth.Read, JSON: s.serveList},
		{Pattern: "DELETE /v1/keys/{key}/webpush", Backend: true, Audit: "remove Web Push subscriptions", JSON: s.serveRemove},
		{Pattern: "GET /v1/users/{user}/phones", Backend: true, Right: auth.Read, HasShortAnswer: true, JSON: ForUser(s.serveListPhones)},
		{Pattern: "POST /v1/users/{user}/phones", Backend: true, JSON: ForUser(s.serveAddPhone)},
		{Pattern: "DELETE /v1/users/{user}/phones", Backend: true, Audit: "remove phones", JSON: ForUser(s.serveRemovePhones, "id")},
		{Pattern: "POST /v1/phones/import", Backend: true, JSON: s.serveImport},
	}
}

const (
	defaultListSize = 100
	maxListSize     = 1000
)

// listed describes a subscription without its endpoint and keys.
type listed struct {
	ID      ID        `json:"id"`
	User    string    `json:"user,omitempty"` // empty if the subscription belongs to a token
	Service string    `json:"service"`
	Renewed time.Time `json:"renewed"`
	Expires time.Time `json:"expires"`
}

// listPage is the response to GET /v1/keys/{key}/webpush.
type listPage struct {
	Subscriptions []listed `json:"subscriptions"`
	Next          ID       `json:"next,omitempty"`
}

func (s *Service) serveList(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "user", "after", "limit")
	if err != nil {
		return nil, err
	}
	prefix, err := selectedPrefix(q)
	if err != nil {
		return nil, err
	}
	limit := defaultListSize
	if q.Has("limit") {
		limit, _ = strconv.Atoi(q.Get("limit"))
		if limit < 1 || limit > maxListSize {
			return nil, web.BadParameter("limit is a number from 1 to %d", maxListSize)
		}
	}
	if after := q.Get("after"); after != "" && len(after) != subscriptionIDBytes {
		return nil, web.BadParameter("after is the value of next in the previous page")
	}
	found, err := s.registry.list(r.Context(), r.PathValue("key"), prefix, q.Get("after"), limit+1)
	page := listPage{Subscriptions: []listed{}}
	if len(found) > limit {
		found, page.Next = found[:limit], found[limit-1].ID
	}
	for _, sub := range found {
		page.Subscriptions = append(page.Subscriptions, listed{sub.ID, sub.Credential.User, sub.Host(), time.UnixMilli(sub.Renewed).UTC(), sub.expires.UTC()})
	}
	return page, err
}

func (s *Service) serveRemove(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "user", "id")
	if err != nil {
		return nil, err
	}
	// The public DELETE route removes only the subscription in its body. A caller that sends a body
	// here probably expects the same, so refuse instead of removing all subscriptions.
	if r.ContentLength != 0 {
		return nil, web.BadBody("this path takes no body; select subscriptions with ?id= or ?user=")
	}
	prefix, err := selectedPrefix(q)
	if err != nil {
		return nil, err
	}
	count, err := s.registry.removeOfKey(r.Context(), r.PathValue("key"), prefix)
	if err == nil && !q.Has("id") {
		err = s.endMembership(r.Context(), r.PathValue("key"), q.Get("user"))
	}
	return removed{count}, err
}

// selectedPrefix returns the prefix of the subscription IDs that the parameter "id" or "user"
// selects. An empty parameter is an error, because an unset variable in the caller's script must
// not select all subscriptions.
func selectedPrefix(q url.Values) (string, error) {
	switch {
	case q.Has("id") && (q.Has("user") || len(q.Get("id")) != subscriptionIDBytes):
		return "", web.BadParameter("id is the ID of a subscription, which has %d characters, and cannot be combined with user", subscriptionIDBytes)
	case q.Has("user"):
		if err := message.CheckUser(q.Get("user")); err != nil {
			return "", badRequest("bad_user", err)
		}
		return UserID(q.Get("user")), nil
	}
	return q.Get("id"), nil
}
