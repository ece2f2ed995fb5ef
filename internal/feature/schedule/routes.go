package schedule

import (
	"cmp"
	"context"
	"net/http"
	"strconv"

	"gopush/internal/access/auth"
	"gopush/internal/message"
	"gopush/internal/web"
)

// Routes returns the routes for admin listeners.
func (s *Service) Routes() []web.Route {
	return []web.Route{
		// The list has payloads, so it needs the right admin.
		{Pattern: "GET /v1/keys/{key}/scheduled", Backend: true, JSON: s.serveList},
		{Pattern: "DELETE /v1/keys/{key}/scheduled", Backend: true, Right: auth.Push, ConcernsOneKey: true, Serve: s.serveCancel},
	}
}

type listPage struct {
	Scheduled []web.ScheduledPush `json:"scheduled"`
	Next      string              `json:"next,omitempty"`
}

func (s *Service) serveList(r *http.Request) (any, error) {
	q, err := web.ParseQuery(r, "limit", "after")
	if err != nil {
		return nil, err
	}
	limit, err := strconv.Atoi(cmp.Or(q.Get("limit"), "100"))
	if err != nil || limit < 1 || limit > web.MaxPageItems {
		return nil, web.BadParameter("limit is a number from 1 to %d", web.MaxPageItems)
	}
	pushes, more, err := s.List(r.Context(), r.PathValue("key"), q.Get("after"), limit)
	list := listPage{Scheduled: make([]web.ScheduledPush, len(pushes))}
	for i := range pushes {
		list.Scheduled[i] = web.NewScheduledPush(&pushes[i])
	}
	if more {
		list.Next = pushes[len(pushes)-1].Schedule.Name
	}
	return list, err
}

// serveCancel needs only the right push for one name, because that right also allows replacing it.
// Cancelling everything is like deleting messages: it needs the right admin, and is audited.
func (s *Service) serveCancel(w http.ResponseWriter, r *http.Request) error {
	q, err := web.ParseQuery(r, "name", "reason")
	key, caller := r.PathValue("key"), web.CallerOf(r)
	if err = cmp.Or(err, message.CheckKey(key, message.MaxKeyBytes)); err != nil {
		return err
	}
	if !q.Has("name") {
		return caller.ServeAsAdmin(w, "cancel scheduled pushes", func() (any, error) { return s.cancelFor(r, key, "") })
	}
	// A missing value must not cancel everything.
	if err := web.CheckName("name", q.Get("name")); err != nil {
		return err
	}
	response, err := s.cancelFor(r, key, q.Get("name"))
	if err == nil {
		web.SendJSON(w, message.EncodeJSON(response))
	}
	return err
}

// cancelFor has no timeout but those of the store's calls, because a key may have any number of jobs.
func (s *Service) cancelFor(r *http.Request, key, name string) (any, error) {
	n, err := s.cancelWithReason(context.WithoutCancel(r.Context()), key, name, r.URL.Query().Get("reason"))
	return map[string]int{"cancelled": n}, err
}
