package inbox

import (
	"net/http"
	"net/url"
	"strconv"

	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

// InboxRoutes returns the routes of the public listeners for inboxes. The grants of "reader" must
// have Rights.
func (s *Service) InboxRoutes(reader, subscriber Authorizer) []web.Route {
	return []web.Route{
		{Pattern: "GET /v1/inbox/{key}", JSON: inboxHandlers{s, "token", publicHandlers{s, reader}.identify}.servePage},
		{Pattern: "POST /v1/inbox/{key}", JSON: inboxHandlers{s, "token", publicHandlers{s, subscriber}.identify}.serveChange},
	}
}

// inboxHandlers serves clients or backends.
type inboxHandlers struct {
	service   *Service
	parameter string // the query parameter that identify reads
	identify  func(*http.Request, url.Values) (grant.Grant, message.Holder, error)
}

func (h inboxHandlers) servePage(r *http.Request) (any, error) {
	params, err := web.ParseQuery(r, h.parameter, "view", "before", "limit", "id*")
	if err != nil {
		return nil, err
	}
	q, err := parseInboxQuery(params)
	if err != nil {
		return nil, web.BadParameter("%v", err)
	}
	g, holder, err := h.identify(r, params)
	if err != nil {
		return nil, err
	}
	page, err := h.service.Inbox(r.Context(), g, holder, q)
	type row struct {
		web.ListedMessage
		Flags
	}
	rows := make([]row, len(page.Messages))
	for i, m := range page.Messages {
		rows[i] = row{web.NewListedMessage(&m.Message), m.Flags}
	}
	return struct {
		Messages []row `json:"messages"`
		Page
	}{rows, page}, toWebError(err)
}

func parseInboxQuery(params url.Values) (Query, error) {
	q := Query{View: params.Get("view")}
	if params.Has("limit") {
		limit, err := strconv.Atoi(params.Get("limit"))
		q.Limit = &limit
		if err != nil {
			return q, errInboxLimit
		}
	}
	if params.Has("before") {
		id, err := message.ParseWholeID(params.Get("before"))
		q.Before = new(ID(id))
		if err != nil {
			return q, err
		}
	}
	for _, text := range params["id"] {
		id, err := message.ParseWholeID(text)
		q.IDs = append(q.IDs, ID(id))
		if err != nil {
			return q, err
		}
	}
	return q, q.Check()
}

func (h inboxHandlers) serveChange(r *http.Request) (any, error) {
	params, err := web.ParseQuery(r, h.parameter)
	if err != nil {
		return nil, err
	}
	// Read the body first. Otherwise a slow client could delay its own removal from the key.
	var c Change
	if err := web.ReadSmallJSON(r, &c); err != nil {
		return nil, err
	}
	if err := c.Check(); err != nil {
		return nil, web.BadBody("%v", err)
	}
	g, holder, err := h.identify(r, params)
	if err != nil {
		return nil, err
	}
	state, err := h.service.Change(r.Context(), g, holder, c)
	return state, toWebError(err)
}
