package web

import (
	"cmp"
	"context"
	"net/http"

	"gopush/internal/access/auth"
	"gopush/internal/message"
)

// A scope says for which keys a request needs its right. It matters only for an API key that is
// limited to prefixes.
type scope uint8

const (
	// allKeys is the default, so a route refuses limited API keys unless it says otherwise.
	allKeys scope = iota
	// oneKey stands for the key in the path, or else in the query. See Route.ConcernsOneKey.
	oneKey
	// ownKeys admits every limited API key that has the right. The handler must check the keys that
	// it uses.
	ownKeys
)

// scopeOf returns the scope of r, and the key if that scope is oneKey.
func (l *listener) scopeOf(r *http.Request) (_ scope, key string) {
	rt := l.byPattern[r.Pattern]
	if rt == nil {
		return allKeys, ""
	}

	s := cmp.Or(rt.scopes[r.Method], rt.scopes[allMethods])
	if s != oneKey {
		return s, ""
	}
	if l.prefix == consolePrefix { // The console is for operators, and not for services.
		return allKeys, ""
	}
	if key := r.PathValue("key"); key != "" {
		return oneKey, key
	}
	return oneKey, r.URL.Query().Get("key")
}

// limitKey is the key of the context value that holds the limited API key of a request.
type limitKey struct{}

// withLimit returns r with its API key in the context if that is limited, and otherwise r.
func withLimit(r *http.Request, key *auth.APIKey) *http.Request {
	if !key.IsLimited() {
		return r
	}
	return r.WithContext(context.WithValue(r.Context(), limitKey{}, key))
}

// LimitOf returns the API key of the request with the given context if it is limited to prefixes,
// and otherwise nil. A route must reveal no key that the result does not cover.
func LimitOf(ctx context.Context) *auth.APIKey {
	key, _ := ctx.Value(limitKey{}).(*auth.APIKey)
	return key
}

// checkPushedKeys returns an *Error if the API key, which may be nil, does not cover all pushes.
func checkPushedKeys(key *auth.APIKey, pushes []message.Push) error {
	if !key.IsLimited() {
		return nil
	}
	for i := range pushes {
		if pushes[i].Key == "" {
			continue // This message of a batch is invalid, and gets an error of its own.
		}
		if err := key.CheckKey(auth.Push, pushes[i].Key); err != nil {
			return toForbidden(err)
		}
	}
	return nil
}
