package web

import (
	"net/http"

	"gopush/internal/auth"
)

// identity is the response to GET /v1/me.
type identity struct {
	Name   string   `json:"name,omitempty"` // the API key's name; absent if none is needed
	Rights []string `json:"rights"`         // read, push, admin
}

// me tells the caller its own rights.
func (l *listener) me(_ http.ResponseWriter, r *http.Request) (any, error) {
	if _, err := ParseQuery(r); err != nil {
		return nil, err
	}
	c := l.callerOf(r)
	if key, _ := l.cfg.Settings().apiKey(&c); key != nil {
		return identity{key.Name, key.Rights}, nil
	}
	return identity{Rights: []string{auth.Read, auth.Push, auth.Admin}}, nil
}
