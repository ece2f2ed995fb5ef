package web

import (
	"net/http"

	"gopush/internal/auth"
	"gopush/internal/message"
)

// Admin returns the handler for an admin listener, which serves backends.
func Admin(cfg Config) *AdminHandler {
	l := newListener(cfg, forBackends)
	h := &AdminHandler{listener: l}
	h.handleLegacy()
	batch := &pushPath{pattern: "/v1/push", guard: keyed, read: l.readBatch, plain: l.plainBatch, answer: l.answerBatch, fail: l.refusal}
	h.handlePush(batch, l.publishing(batch))
	one := &pushPath{pattern: "/v1/push/{key}", guard: keyed, read: l.readOne, plain: l.plainOne, answer: l.answerOne, fail: l.refusal}
	h.handlePush(one, l.publishing(one))
	l.addRoute(Route{Pattern: "GET /v1/keys/{key}", Right: auth.Read, JSON: l.info})
	l.addRoute(Route{Pattern: "GET /v1/keys/{key}/messages", JSON: l.list})
	l.addRoute(Route{Pattern: "DELETE /v1/keys/{key}/messages", Audit: "delete messages", JSON: l.remove})
	l.addRoute(Route{Pattern: "DELETE /v1/keys/{key}/connections", Audit: "disconnect clients", JSON: l.kick})
	l.handle("/v1/keys/{key}/tokens", keyed, methods{
		http.MethodPost:   l.v1(l.register),
		http.MethodDelete: l.v1(l.recorded("revoke tokens", l.revoke)),
	})
	l.handle("/v1/me", keyed, methods{http.MethodGet: l.v1(l.me)}).rights[allMethods] = noRight
	if cfg.Backup != nil {
		l.handle("/v1/backup", keyed, methods{http.MethodGet: cfg.Backup})
	}
	for _, rt := range cfg.Routes {
		l.addRoute(rt)
	}
	return h
}

// v1 returns a handler that sends the result or the error of do as JSON. It validates the key in
// the path before it calls do.
func (l *listener) v1(do func(w http.ResponseWriter, r *http.Request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, cancel := bounded(r)
		defer cancel()
		if key := r.PathValue("key"); key != "" {
			if _, err := l.keyOf(key); err != nil {
				l.refuse(w, r, err)
				return
			}
		}
		found, err := do(w, r)
		if err != nil {
			l.refuse(w, r, err)
			return
		}
		sendJSON(w, http.StatusOK, found)
	})
}

// keyInfo is the response to GET /v1/keys/{key}.
type keyInfo struct {
	Key         string `json:"key"`
	Subscribers int    `json:"subscribers"`
	Last        string `json:"last,omitempty"` // last stored ID, even if that message is gone
	Stored      int    `json:"stored"`
}

func (l *listener) info(r *http.Request) (any, error) {
	if _, err := ParseQuery(r); err != nil {
		return nil, err
	}
	key := r.PathValue("key")
	found, err := l.cfg.Keys.Info(r.Context(), key)
	if err != nil {
		return nil, err
	}
	info := keyInfo{Key: key, Subscribers: found.Subscribers, Stored: found.Stored}
	if found.Last != 0 {
		info.Last = message.FormatID(found.Last)
	}
	return info, nil
}

// kick closes the connections of a key. It does not prevent the clients from reconnecting.
func (l *listener) kick(r *http.Request) (any, error) {
	if _, err := ParseQuery(r); err != nil {
		return nil, err
	}
	n, err := l.cfg.Keys.Kick(r.Context(), r.PathValue("key"))
	return map[string]int{"closed": n}, err
}
