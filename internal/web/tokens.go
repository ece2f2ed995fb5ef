package web

import (
	"fmt"
	"net/http"
	"time"

	"gopush/internal/auth"
	"gopush/internal/charset"
)

// maxTokenBody is the largest body that registers or revokes a token, in bytes.
const maxTokenBody = 4 << 10

var errTokensOff = &Error{Status: http.StatusConflict, Code: "auth_none", Message: "this node asks subscribers for no token: every client may subscribe to every key. To require tokens, start the node with auth = token (gopush serve --auth token)"}

// registration is the body of a request to register a token. Tokens are never passed in the path,
// because proxies log paths.
type registration struct {
	Token    string  `json:"token"`    // if empty, the node generates a token
	Lifetime *uint32 `json:"lifetime"` // seconds after the last use; the default is 30 days
}

// registered is the response to a registration.
type registered struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"` // each use of the token postpones this time
}

func (l *listener) register(w http.ResponseWriter, r *http.Request) (any, error) {
	var ask registration
	if _, err := l.tokenBody(w, r, &ask); err != nil {
		return nil, err
	}
	if err := charset.CheckSecret(ask.Token); err != nil {
		return nil, fmt.Errorf("%w: the token differs unseen from what a person types: %w", auth.ErrRegister, err)
	}
	var lifetime time.Duration
	if ask.Lifetime != nil {
		if lifetime = time.Duration(*ask.Lifetime) * time.Second; lifetime == 0 {
			return nil, errBody("lifetime 0: give 1 second or more, or leave it out")
		}
	}
	token, expires, err := l.cfg.Tokens.Register(r.Context(), r.PathValue("key"), ask.Token, lifetime)
	if err != nil {
		return nil, err
	}
	return registered{Token: token, Expires: expires.UTC()}, nil
}

// revocation is the body of a request to revoke a token.
type revocation struct {
	Token string `json:"token"`
}

// revoke revokes the token in the request body, or all tokens of the key if there is no body. It
// closes the connections that were opened with those tokens.
func (l *listener) revoke(w http.ResponseWriter, r *http.Request) (any, error) {
	var ask revocation
	some, err := l.tokenBody(w, r, &ask)
	if err != nil {
		return nil, err
	}
	var tokens []string
	if some {
		if tokens = []string{ask.Token}; ask.Token == "" {
			return nil, errBody("give the token to revoke, or no body at all to revoke all tokens of the key")
		}
	}
	key := r.PathValue("key")
	tags, revoked, err := l.cfg.Tokens.Revoke(r.Context(), key, tokens...)
	if err != nil {
		return nil, err
	}
	closed, err := l.cfg.Keys.Kick(r.Context(), key, tags...)
	return map[string]int{"revoked": revoked, "closed": closed}, err
}

// tokenBody parses the body of r into v, and reports whether r had a body.
func (l *listener) tokenBody(w http.ResponseWriter, r *http.Request, v any) (some bool, err error) {
	if l.cfg.Tokens == nil {
		return false, errTokensOff
	}
	if _, err := ParseQuery(r); err != nil {
		return false, err
	}
	if err := plain(r); err != nil {
		return false, err
	}
	body, err := readText(w, r, "the most of this path", maxTokenBody)
	if len(body) == 0 || err != nil {
		return false, err
	}
	return true, parseJSON(body, v)
}
