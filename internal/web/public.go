package web

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/wire/http1"
)

// PublicHandler serves a public listener.
type PublicHandler struct{ *listener }

// Public returns the handler for a public listener, which serves clients and browsers.
func Public(cfg Config) *PublicHandler {
	l := newListener(cfg, publicHint)
	l.public = true
	v1 := legacyAPI{l, legacyVersion{keyParam: "k", protocolParam: "p", idParam: "m", callbackParam: "cb"}}
	old := legacyAPI{l, legacyVersion{keyParam: "key", protocolParam: "proto", idParam: "mid", callbackParam: "callback", oldFormat: true}}
	l.handle("/1/server/get", openAccess, v1.get(v1.getServer))
	l.handle("/2/server/get", openAccess, v1.get(v1.getServers))
	l.handle("/1/msg/get", openAccess, v1.get(v1.getMessages))
	l.handle("/1/time/get", openAccess, v1.get(v1.getTime))
	l.handle("/server/get", openAccess, old.get(old.getServer))
	l.handle("/msg/get", openAccess, old.get(old.getMessages))
	l.handle("/time/get", openAccess, old.get(old.getTime))
	l.handle("/readyz", openAccess, getAndHead(http.HandlerFunc(l.servePublicReady)))
	l.handleScripts()
	l.handleStream("/sub", methodHandlers{http.MethodGet: l.cfg.Subscribe})
	for _, stream := range cfg.Streams {
		if stream.Signed != nil {
			l.addRoute(stream)
			continue
		}
		if stream.JSON != nil {
			l.addPublicRoute(stream)
			continue
		}
		h := l.withErrorResponse(stream.Serve)
		method, path, _ := strings.Cut(stream.Pattern, " ")
		l.handleStream(path, methodHandlers{method: h, http.MethodOptions: h})
		if stream.AnswersLate {
			l.countLate(path)
		}
	}
	return &PublicHandler{l}
}

// getServer returns one address at which a client can subscribe with the requested protocol.
func (l *legacyAPI) getServer(_ http.ResponseWriter, r *http.Request) (legacyData, error) {
	addrs, err := l.lookUpAddresses(r)
	if err != nil {
		return nil, err
	}
	return literalData(message.EncodeJSON(map[string]string{"server": addrs[0]})), nil
}

// getServers is like getServer, but returns all addresses.
func (l *legacyAPI) getServers(_ http.ResponseWriter, r *http.Request) (legacyData, error) {
	addrs, err := l.lookUpAddresses(r)
	if err != nil {
		return nil, err
	}
	return literalData(message.EncodeJSON(map[string][]string{"server": addrs})), nil
}

func (l *legacyAPI) lookUpAddresses(r *http.Request) ([]string, error) {
	key, err := l.checkKey(r.URL.Query().Get(l.keyParam))
	if err != nil {
		return nil, err
	}
	var addrs []string
	switch p := r.URL.Query().Get(l.protocolParam); p {
	case "1":
		addrs = l.cfg.Addresses(key, WebSocket)
	case "2":
		addrs = l.cfg.Addresses(key, TCP)
	default:
		return nil, BadParameter("%s is 1 for WebSocket or 2 for TCP", l.protocolParam)
	}
	if len(addrs) == 0 {
		return nil, errNoNode
	}
	return addrs, nil
}

// checkKey returns key, and an error if it is invalid.
func (l *listener) checkKey(key string) (string, error) {
	return key, message.CheckKey(key, l.cfg.Settings().MaxKeyBytes)
}

// getTime returns the current time in the form of a message ID. A client that resumes after this ID
// gets the messages that are pushed from now on.
func (l *legacyAPI) getTime(http.ResponseWriter, *http.Request) (legacyData, error) {
	return literalData(fmt.Appendf(nil, `{"timeid":%d}`, l.cfg.Keys.Position())), nil
}

// getMessages returns the stored messages after an ID, for a client that was offline.
func (l *legacyAPI) getMessages(_ http.ResponseWriter, r *http.Request) (legacyData, error) {
	q := r.URL.Query()
	key, err := l.checkKey(q.Get(l.keyParam))
	if err != nil {
		return nil, err
	}
	id, err := parseLastID(q.Get(l.idParam))
	if err != nil {
		return nil, BadParameter("%s is the mid of the last message seen", l.idParam)
	}
	if l.isDNSRebinding(r) {
		return nil, errHostNotAllowed
	}
	// The query parameter takes precedence, because the Authorization header may be meant for a
	// proxy.
	g, err := l.cfg.GrantHistory(r, key, cmp.Or(q.Get("token"), http1.Bearer(r.Header.Get("Authorization"))))
	if err != nil {
		return nil, err
	}
	if l.cfg.LegacyMessages != nil {
		id = l.cfg.LegacyMessages.StoredID(id)
	}
	h, err := grant.Use(g, grant.History, func(string) (*history, error) {
		return readHistory(r.Context(), l.listener, l.identifyCaller(r).address(), g, id, l.oldFormat)
	})
	if h == nil {
		return nil, err // If the key has no messages, err is nil and the response has no data field.
	}
	if user := g.Credential().User(); user != "" && l.cfg.OnHistoryRead != nil {
		l.cfg.OnHistoryRead(r, user, key, h.firstID, h.lastID)
	}
	return h, nil
}

// parseLastID parses an ID like message.ParseWholeID. It also accepts a signed number, as
// gopush-cluster does.
func parseLastID(s string) (int64, error) {
	if id, err := message.ParseWholeID(s); err == nil {
		return id, nil
	}
	return strconv.ParseInt(s, 10, 64)
}
