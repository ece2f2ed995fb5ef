package web

import (
	"fmt"
	"net/http"
	"strings"

	"gopush/internal/wire/http1"
)

// BackendPrefix is the path below which a public listener serves backends. The routes need a
// prefix, because some of their paths have another meaning for clients.
const BackendPrefix = "/backend"

// minPublicAPIKeyBytes is the length of the shortest secret that the public API accepts.
const minPublicAPIKeyBytes = 32

var errPublicAPIKey = unauthorized("api_key_missing",
	fmt.Sprintf("this path needs an API key of at least %d bytes: send it as Authorization: Bearer SECRET", minPublicAPIKeyBytes))

// WithPublicAPI returns a handler that serves the routes for backends below BackendPrefix, and
// passes all other requests to next. Of cfg.Routes, it has only those with Route.Backend.
//
// Everybody can reach these routes, so each request needs a long API key in a header, wherever it
// comes from. The responses have no CORS headers, because an API key does not belong in a web page.
func WithPublicAPI(cfg Config, next http.Handler) http.Handler {
	api := &AdminHandler{listener: newListener(cfg, publicAPIHint)}
	api.isPublicAPI = true
	api.handleV1()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.EscapedPath(), BackendPrefix+"/") {
			api.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

func publicAPIHint(*Config) string {
	return "backends push to " + BackendPrefix + "/v1/push/KEY. Only admin listeners have the routes for operators"
}

// checkPublicAPIKey is checkAccess for the public API. It does not look up a short secret, so that
// the response cannot confirm a guess.
func (s *Settings) checkPublicAPIKey(c caller) error {
	if len(http1.Bearer(c.authorization)) < minPublicAPIKeyBytes {
		c.authorization = ""
	}
	if len(c.apiKey) < minPublicAPIKeyBytes {
		c.apiKey = ""
	}
	key, sent := s.findAPIKey(&c)
	if !sent {
		return errPublicAPIKey
	}
	return c.checkRight(key)
}
