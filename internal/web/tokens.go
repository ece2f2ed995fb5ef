package web

import (
	"cmp"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/jwtkey"
	"gopush/internal/base/charset"
)

// maxTokenBody is the largest body that registers or revokes a token, in bytes.
const maxTokenBody = 4 << 10

var errTokensOff = &Error{Status: http.StatusConflict, Code: "auth_none", Message: "this node has auth = none, so it would not ask the subscribers of this key for a registered token. To require tokens, start the node with auth = \"token\" (gopush serve --auth token)"}

// registerRequest is the body of a request to register a token. Tokens are never passed in the
// path, because proxies log paths.
type registerRequest struct {
	Token string `json:"token"` // if empty, the node generates a token
	// User is the user that the token's connections belong to. A number stands for its digits.
	User *jwtkey.Text `json:"user"`
	// Lifetime is how many seconds the token stays valid after its last use. The default is 30
	// days, or revocations_keep if that is shorter and the token has a user.
	Lifetime *timeText `json:"lifetime"`
}

// lifetime returns the lifetime of the requested token. Revoking a user does not delete the user's
// tokens, but only stops their use and thus their renewal. So a token with a user must expire
// within revocationsKeep, or it would be valid again when the revocation ends.
func (r *registerRequest) lifetime(revocationsKeep time.Duration) (time.Duration, error) {
	lifetime, limit := auth.DefaultLifetime, revocationsKeep.Truncate(time.Second)
	if r.Lifetime != nil {
		var err error
		if lifetime, err = parseSeconds("lifetime", string(*r.Lifetime), BadBody); err != nil {
			return 0, err
		}
	}
	switch {
	case lifetime == 0:
		return 0, BadBody("lifetime 0: give 1 second or more, or leave it out")
	case r.User == nil || lifetime <= limit:
		return lifetime, nil
	case r.Lifetime == nil:
		return limit, nil
	}
	const text = "a token with a user must not outlive a revocation of the user: give a lifetime of at most %d seconds, or raise revocations_keep"
	return 0, fmt.Errorf("%w: "+text, auth.ErrRegister, int64(limit.Seconds()))
}

// registerResponse is the response to a registration.
type registerResponse struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"` // each use of the token postpones this time
}

func (l *listener) serveRegisterToken(w http.ResponseWriter, r *http.Request) (any, error) {
	var request registerRequest
	if _, err := l.readTokenBody(w, r, &request); err != nil {
		return nil, err
	}
	key := r.PathValue("key")
	if request.User == nil && !l.acceptsRegistered(key) {
		return nil, errTokensOff
	}
	if request.User != nil && request.Token != "" {
		return nil, BadBody("a token with a user contains the user's ID, so the node chooses its text: leave token out")
	}
	if err := charset.CheckSecret(request.Token); err != nil {
		return nil, fmt.Errorf("%w: the token has invisible characters: %w", auth.ErrRegister, err)
	}
	lifetime, err := request.lifetime(l.cfg.Settings().RevocationsKeep)
	if err != nil {
		return nil, err
	}
	register, text := l.cfg.Tokens.Register, request.Token
	if request.User != nil {
		register, text = l.cfg.Tokens.RegisterForUser, string(*request.User)
	}
	token, expires, err := register(r.Context(), key, text, lifetime)
	if err != nil {
		return nil, err
	}
	return registerResponse{Token: token, Expires: expires.UTC()}, nil
}

// acceptsRegistered reports whether tokens without a user have any use for key.
func (l *listener) acceptsRegistered(key string) bool {
	access := l.cfg.Settings().Access
	return access == nil || access.AcceptsRegistered(key)
}

// revokeRequest is the body of a request to revoke a token.
type revokeRequest struct {
	Token string `json:"token"`
}

// serveRevokeTokens revokes the token in the request body, or all tokens of the key if there is no
// body. It closes the connections that were opened with those tokens, and deletes the receipts of
// those without a user, so that the key no longer waits for them.
func (l *listener) serveRevokeTokens(w http.ResponseWriter, r *http.Request) (any, error) {
	var request revokeRequest
	hasBody, err := l.readTokenBody(w, r, &request)
	if err != nil {
		return nil, err
	}
	var tokens []string
	if hasBody {
		tokens = []string{request.Token}
		if request.Token == "" {
			return nil, BadBody("give the token to revoke, or no body at all to revoke all tokens of the key")
		}
	}
	key := r.PathValue("key")
	if !l.acceptsRegistered(key) && !auth.IsUserToken(request.Token) {
		// The key may still have tokens with a user.
		if has, err := l.cfg.Tokens.HasAny(r.Context(), key); !has {
			return nil, cmp.Or(err, error(errTokensOff))
		}
	}
	tags, revoked, err := l.cfg.Tokens.Revoke(r.Context(), key, tokens...)
	if err != nil {
		return nil, err
	}
	closed, err := l.cfg.Keys.Kick(r.Context(), key, tags...)
	if !auth.IsUserToken(request.Token) {
		if err := l.cfg.Tokens.CleanUp(r.Context(), key, tags...); err != nil {
			return nil, err
		}
	}
	return withMissing(map[string]any{"revoked": revoked, "closed": closed}, err)
}

// readTokenBody parses the body of r into v, and reports whether r had a body.
func (l *listener) readTokenBody(w http.ResponseWriter, r *http.Request, v any) (hasBody bool, err error) {
	if l.cfg.Tokens == nil {
		return false, errTokensOff
	}
	if _, err := ParseQuery(r); err != nil {
		return false, err
	}
	if err := checkNoEncoding(r); err != nil {
		return false, err
	}
	body, err := readText(w, r, "the most of this path", maxTokenBody)
	if len(body) == 0 || err != nil {
		return false, err
	}
	return true, parseJSON(body, v)
}
