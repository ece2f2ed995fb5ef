package web

import (
	"net/http"

	"gopush/internal/access/auth"
)

// callerRights is the response to GET /v1/me.
type callerRights struct {
	// Name is the name of the API key. It is absent if the caller used no API key.
	Name   string   `json:"name,omitempty"`
	Rights []string `json:"rights"` // any of "read", "push" and "admin"
	// Prefixes is absent unless the rights apply only to the keys that begin with one of them.
	Prefixes []string `json:"prefixes,omitempty"`
}

// serveMe tells the caller its own rights.
func (l *listener) serveMe(_ http.ResponseWriter, r *http.Request) (any, error) {
	if _, err := ParseQuery(r); err != nil {
		return nil, err
	}
	c := l.identifyCaller(r)
	if key, _ := l.cfg.Settings().findAPIKey(&c); key != nil {
		return callerRights{key.Name, key.Rights, key.Prefixes}, nil
	}
	return callerRights{Rights: []string{auth.Read, auth.Push, auth.Admin}}, nil
}
