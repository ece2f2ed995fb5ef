package web

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// consolePrefix is the path below which a public listener serves operators.
const consolePrefix = "/console"

// publicConsoleRoutes lists the methods of each path below consolePrefix. A new route of the admin
// listeners is not public until it is added here.
//
// Never add backups or profiles, because they reveal secrets. Never add streams, because their
// writers choose the content type. Never add drains, because a drain closes the public listener, so
// the operator could not cancel it.
var publicConsoleRoutes = map[string]string{
	"/":                              "GET HEAD",
	"/console/{file}":                "GET HEAD",
	"/metrics":                       "GET HEAD",
	"/v1/audit":                      "GET",
	"/v1/cluster":                    "GET",
	"/v1/cluster/owner":              "GET",
	"/v1/connections":                "GET",
	"/v1/connections/{id}":           "DELETE",
	"/v1/keys":                       "GET",
	"/v1/keys/{key}":                 "GET",
	"/v1/keys/{key}/connections":     "GET DELETE",
	"/v1/keys/{key}/groups":          "GET",
	"/v1/keys/{key}/messages":        "GET DELETE",
	"/v1/keys/{key}/presence":        "GET",
	"/v1/keys/{key}/receipts":        "GET",
	"/v1/keys/{key}/tokens":          "DELETE",
	"/v1/keys/{key}/webpush":         "GET",
	"/v1/me":                         "GET",
	"/v1/push/{key}":                 "POST",
	"/v1/stats":                      "GET",
	"/v1/stats/live":                 "GET",
	"/v1/status":                     "GET",
	"/v1/sub/{key}":                  "GET",
	"/v1/users/{user}":               "GET",
	"/v1/users/{user}/connections":   "DELETE",
	"/v1/users/{user}/keys":          "GET",
	"/v1/users/{user}/notifications": "GET",
	"/v1/users/{user}/phones":        "GET",
	"/v1/users/{user}/phones/test":   "POST",
	"/v1/users/{user}/tokens":        "DELETE",
	"/v1/why":                        "GET",
}

// PublicConsole returns a handler that serves the console, the routes that it calls, and the
// metrics below /console. It passes all other requests to next. If page is nil, it leaves out the
// console's files. Only these files need no API key, and the rules of PublicAPI apply to the rest.
func PublicConsole(cfg Config, page *ConsoleSettings, next http.Handler) http.Handler {
	h := &AdminHandler{listener: newListener(cfg, publicConsoleHint)}
	h.prefix = consolePrefix
	h.handleV1()
	h.handleMetrics()
	if page != nil {
		h.ServeConsole(*page)
	}
	// Remove the methods that are not listed, but keep their paths registered. Otherwise a request
	// for such a path could match a more general route; see addRoute.
	for _, rt := range h.routes {
		listed := strings.Fields(publicConsoleRoutes[rt.pattern])
		maps.DeleteFunc(rt.methods, func(method string, _ http.Handler) bool { return !slices.Contains(listed, method) })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.EscapedPath(); {
		case path == consolePrefix && r.Method != http.MethodGet && r.Method != http.MethodHead:
			// A library would follow a redirect with GET, and take the page for a successful push.
			h.notFound.ServeHTTP(w, r)
		case path == consolePrefix:
			// The location is relative, because a proxy may have removed a prefix of its own.
			w.Header().Set("Location", "."+consolePrefix+"/")
			w.WriteHeader(http.StatusFound)
		case strings.HasPrefix(path, consolePrefix+"/"):
			h.ServeHTTP(w, r)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

func publicConsoleHint(*Config) string {
	return consolePrefix + " has only the console's routes and the metrics. Backends use " + BackendPrefix +
		", and only admin and ops listeners have drains, backups and profiles"
}
