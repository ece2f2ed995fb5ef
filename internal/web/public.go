package web

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"gopush/internal/message"
	"gopush/internal/wire/http1"
)

// Public returns the handler for a public listener, which serves clients and browsers.
func Public(cfg Config) http.Handler {
	l := newListener(cfg, forClients)
	l.public = true
	v1 := legacy{l, edition{key: "k", proto: "p", mid: "m", callback: "cb"}}
	old := legacy{l, edition{key: "key", proto: "proto", mid: "mid", callback: "callback", old: true}}
	l.handle("/1/server/get", open, v1.get(v1.server))
	l.handle("/2/server/get", open, v1.get(v1.servers))
	l.handle("/1/msg/get", open, v1.get(v1.stored))
	l.handle("/1/time/get", open, v1.get(v1.time))
	l.handle("/server/get", open, old.get(old.server))
	l.handle("/msg/get", open, old.get(old.stored))
	l.handle("/time/get", open, old.get(old.time))
	l.handleStream("/sub", methods{http.MethodGet: l.cfg.Subscribe})
	for _, stream := range cfg.Streams {
		h := l.orRefuse(stream.Serve)
		method, path, _ := strings.Cut(stream.Pattern, " ")
		l.handleStream(path, methods{method: h, http.MethodOptions: h})
	}
	return l
}

// server returns one address at which a client can subscribe with the requested protocol.
func (l *legacy) server(_ http.ResponseWriter, r *http.Request) (data, error) {
	addrs, err := l.addresses(r)
	if err != nil {
		return nil, err
	}
	return literal(encode(map[string]string{"server": addrs[0]}, "")), nil
}

// servers is like server, but returns all addresses.
func (l *legacy) servers(_ http.ResponseWriter, r *http.Request) (data, error) {
	addrs, err := l.addresses(r)
	if err != nil {
		return nil, err
	}
	return literal(encode(map[string][]string{"server": addrs}, "")), nil
}

func (l *legacy) addresses(r *http.Request) ([]string, error) {
	key, err := l.keyOf(r.URL.Query().Get(l.key))
	if err != nil {
		return nil, err
	}
	var addrs []string
	switch p := r.URL.Query().Get(l.proto); p {
	case "1":
		addrs = l.cfg.Addresses(key, WebSocket)
	case "2":
		addrs = l.cfg.Addresses(key, TCP)
	default:
		return nil, BadParameter("%s is 1 for WebSocket or 2 for TCP", l.proto)
	}
	if len(addrs) == 0 {
		return nil, errNoNode
	}
	return addrs, nil
}

// keyOf returns key, and an error if it is invalid.
func (l *listener) keyOf(key string) (string, error) {
	return key, message.CheckKey(key, l.cfg.Settings().MaxKeyBytes)
}

// time returns the current time as a message ID, from which a client can resume.
func (l *legacy) time(http.ResponseWriter, *http.Request) (data, error) {
	return literal(fmt.Appendf(nil, `{"timeid":%d}`, l.cfg.Keys.Position())), nil
}

// stored returns the stored messages after an ID, for a client that was offline.
func (l *legacy) stored(_ http.ResponseWriter, r *http.Request) (data, error) {
	q := r.URL.Query()
	key, err := l.keyOf(q.Get(l.key))
	if err != nil {
		return nil, err
	}
	mid, err := lastSeen(q.Get(l.mid))
	if err != nil {
		return nil, BadParameter("%s is the mid of the last message seen", l.mid)
	}
	if l.isRebound(r) {
		return nil, errHost
	}
	if l.cfg.Tokens != nil && !l.cfg.Settings().OpenHistory {
		// The parameter takes precedence, because the header may be meant for a proxy.
		token := cmp.Or(q.Get("token"), http1.Bearer(r.Header.Get("Authorization")))
		if _, err := l.cfg.Tokens.Check(r.Context(), key, token); err != nil {
			return nil, err
		}
	}
	if l.cfg.Beside != nil {
		mid = l.cfg.Beside.Seen(mid)
	}
	h, err := readHistory(r.Context(), l.listener, l.callerOf(r).address(), key, mid, l.old)
	if h == nil || err != nil {
		return nil, err // Without messages, the response has no data field.
	}
	return h, nil
}

// lastSeen parses an ID like message.ParseMid. It also accepts a signed number, as gopush-cluster
// does.
func lastSeen(s string) (int64, error) {
	if mid, err := message.ParseMid(s); err == nil {
		return mid, nil
	}
	return strconv.ParseInt(s, 10, 64)
}
