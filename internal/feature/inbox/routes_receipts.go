package inbox

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/web"
)

const defaultPageSize = 100

// Authorizer returns the grant of the client that sent r, or an error unless that client may
// subscribe to key.
type Authorizer func(r *http.Request, key string) (grant.Grant, error)

// PublicRoutes returns the routes of the public listeners.
func (s *Service) PublicRoutes(authorize Authorizer) []web.Route {
	h := publicHandlers{s, authorize}
	return []web.Route{
		{Pattern: "POST /v1/ack/{key}", JSON: h.serveAck},
		{Pattern: "GET /v1/ack/{key}", JSON: h.serveStatus},
		{Pattern: "POST /v1/unread", JSON: h.serveCounts},
	}
}

// Routes returns the routes of the admin listeners.
func (s *Service) Routes() []web.Route {
	h := inboxHandlers{s, "user", s.identifyUser}
	return []web.Route{
		{Pattern: "GET /v1/keys/{key}/inbox", Backend: true, JSON: h.servePage},
		{Pattern: "POST /v1/keys/{key}/inbox", Backend: true, JSON: h.serveChange},
		{Pattern: "GET /v1/keys/{key}/receipts", Backend: true, Right: auth.Read, ConcernsOneKey: true, JSON: s.serveList},
		{Pattern: "POST /v1/keys/{key}/receipts", Backend: true, JSON: s.serveMarkRead},
		{Pattern: "DELETE /v1/keys/{key}/receipts", Backend: true, Audit: "forget receipts", JSON: s.serveForget},
		{Pattern: "POST /v1/users/{user}/unread", Backend: true, Right: auth.Read, JSON: s.serveUserCounts},
	}
}

type statusJSON struct {
	Acknowledged string `json:"acknowledged"`
	Unread       int    `json:"unread"`
	MoreUnread   bool   `json:"more_unread,omitempty"`
}

type receiptJSON struct {
	User         string     `json:"user,omitempty"`
	Token        string     `json:"token,omitempty"`
	Device       string     `json:"device,omitempty"`
	Acknowledged string     `json:"acknowledged"`
	Time         *time.Time `json:"time"`
	Unread       int        `json:"unread"`
	MoreUnread   bool       `json:"more_unread,omitempty"`
}

type pageJSON struct {
	Receipts []receiptJSON `json:"receipts"`
	Next     string        `json:"next,omitempty"`
}

func (r *Receipt) status() statusJSON {
	return statusJSON{message.FormatID(r.Acknowledged), r.Unread, r.MoreUnread}
}

func (r *Receipt) row() receiptJSON {
	row := receiptJSON{User: r.User, Device: r.Device, Acknowledged: message.FormatID(r.Acknowledged), Unread: r.Unread, MoreUnread: r.MoreUnread}
	if r.User == "" {
		row.Token = fmt.Sprintf("%016x", r.Token)
	}
	if at := r.Time.UTC(); !at.IsZero() {
		row.Time = &at
	}
	return row
}

type publicHandlers struct {
	service   *Service
	authorize Authorizer
}

func (h publicHandlers) serveAck(r *http.Request) (any, error) {
	params, err := web.ParseQuery(r, "id", "device", "token")
	if err != nil {
		return nil, err
	}
	// Refuse a body instead of ignoring it. The body may name a device, and a request without a
	// device marks the messages as read.
	if hasBody(r) {
		return nil, web.BadBody("this path takes no body; send the ID and the device as ?id=ID&device=NAME")
	}
	var a positions.Ack
	if a.ID, err = message.ParseWholeID(params.Get("id")); err != nil {
		return nil, web.BadParameter("id is the ID of the last message that the client has handled: %v", err)
	}
	if a.Grant, a.Holder, err = h.identify(r, params); err != nil {
		return nil, err
	}
	return h.service.answerAck(r, a)
}

// answerAck applies a, and returns the response to the request r.
func (s *Service) answerAck(r *http.Request, a positions.Ack) (any, error) {
	receipt, err := s.Acknowledge(r.Context(), a)
	return receipt.status(), toWebError(err)
}

// toWebError gives a status and a code to the errors that package web does not know.
func toWebError(err error) error {
	switch {
	case errors.Is(err, message.ErrNotIssued):
		return &web.Error{Status: http.StatusBadRequest, Code: "bad_id", Message: err.Error()}
	case errors.Is(err, positions.ErrTooManyMarks):
		return &web.Error{Status: http.StatusConflict, Code: "too_many_marks", Message: err.Error()}
	}
	return err
}

// hasBody reports whether the body of r is not empty. It may consume a byte of the body.
func hasBody(r *http.Request) bool {
	if r.ContentLength >= 0 {
		return r.ContentLength > 0
	}
	_, err := io.ReadFull(r.Body, make([]byte, 1))
	return !errors.Is(err, io.EOF)
}

func (h publicHandlers) serveStatus(r *http.Request) (any, error) {
	params, err := web.ParseQuery(r, "device", "token")
	if err != nil {
		return nil, err
	}
	g, holder, err := h.identify(r, params)
	if err != nil {
		return nil, err
	}
	receipt, err := h.service.Status(r.Context(), g, holder)
	return receipt.status(), err
}

// identify returns the client's grant, and the holder of the position that a request is about.
func (h publicHandlers) identify(r *http.Request, params url.Values) (g grant.Grant, holder message.Holder, err error) {
	// An empty name is refused, so that an unset variable in an app does not mark messages as read.
	if err := message.CheckDevice(params.Get("device")); err != nil && params.Has("device") {
		return g, holder, web.BadParameter("%v", err)
	}
	if g, err = h.authorize(r, r.PathValue("key")); err != nil {
		return g, holder, err
	}
	if holder, err = h.service.cfg.Positions.HolderOf("", g.Credential(), params.Get("device")); err != nil {
		return g, holder, &web.Error{Status: http.StatusForbidden, Code: "anonymous", Message: err.Error()}
	}
	return g, holder, nil
}

func (s *Service) serveList(r *http.Request) (any, error) {
	params, err := parseAdminQuery(r, "user", "limit", "after")
	if err != nil {
		return nil, err
	}
	after, err := base64.RawURLEncoding.DecodeString(params.Get("after"))
	if err != nil || len(after) > 0 && !positions.IsCursor(string(after)) {
		return nil, web.BadParameter(`after is the value of "next" in the previous page`)
	}
	q := positions.Query{Key: r.PathValue("key"), User: params.Get("user"), After: string(after), Limit: defaultPageSize}
	if params.Has("limit") {
		q.Limit, _ = strconv.Atoi(params.Get("limit"))
		if q.Limit < 1 || q.Limit > positions.MaxPageSize {
			return nil, web.BadParameter("limit is a number from 1 to %d", positions.MaxPageSize)
		}
	}
	receipts, next, err := s.List(r.Context(), q)
	response := pageJSON{Receipts: make([]receiptJSON, len(receipts)), Next: base64.RawURLEncoding.EncodeToString([]byte(next))}
	for i := range receipts {
		response.Receipts[i] = receipts[i].row()
	}
	return response, err
}

// identifyUser returns a backend's grant, and the read marker of the user for whom it acts.
func (s *Service) identifyUser(r *http.Request, params url.Values) (g grant.Grant, h message.Holder, err error) {
	if !params.Has("user") {
		return g, h, &web.Error{Status: http.StatusBadRequest, Code: "bad_user", Message: "name the user, as ?user=USER"}
	}
	h.User = params.Get("user")
	return grant.OnBehalfOf(h.User, r.PathValue("key"), s.cfg.Removals), h, checkUser(h.User)
}

// serveMarkRead moves a user's read marker for a backend.
func (s *Service) serveMarkRead(r *http.Request) (any, error) {
	params, err := parseAdminQuery(r, "user", "id")
	switch {
	case err != nil:
		return nil, err
	// Refuse a body instead of ignoring it. The body may have an ID, and a request without an ID
	// marks all messages as read.
	case hasBody(r):
		return nil, web.BadBody("this path takes no body; send the user and the ID as ?user=USER&id=ID")
	}
	var a positions.Ack
	if a.Grant, a.Holder, err = s.identifyUser(r, params); err != nil {
		return nil, err
	}
	if !params.Has("id") {
		info, err := s.cfg.Store.Info(r.Context(), a.Grant.Key())
		if err != nil {
			return nil, fmt.Errorf("read the last ID: %w", err)
		}
		a.ID, a.MayEnrol = info.Last, true
	} else if a.ID, err = message.ParseWholeID(params.Get("id")); err != nil {
		return nil, web.BadParameter("id is the ID of the last message that the user has read: %v", err)
	}
	return s.answerAck(r, a)
}

func (s *Service) serveForget(r *http.Request) (any, error) {
	params, err := parseAdminQuery(r, "user")
	if err != nil {
		return nil, err
	}
	return s.cfg.Positions.Remove(r.Context(), r.PathValue("key"), params.Get("user"))
}

// parseAdminQuery is like web.ParseQuery, and also checks the parameter "user".
func parseAdminQuery(r *http.Request, known ...string) (url.Values, error) {
	params, err := web.ParseQuery(r, known...)
	if err != nil {
		return nil, err
	}
	if params.Has("user") {
		err = checkUser(params.Get("user"))
	}
	return params, err
}

func checkUser(user string) error {
	if err := message.CheckUser(user); err != nil {
		return &web.Error{Status: http.StatusBadRequest, Code: "bad_user", Message: err.Error()}
	}
	return nil
}
