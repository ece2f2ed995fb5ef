package web

import (
	"bytes"
	"net/http"

	"gopush/internal/access/auth"
)

const (
	textContentType = "text/plain; charset=utf-8"

	maxLevelBody = 64 // maximum size of the body of PUT /loglevel, in bytes
)

// Ops returns the handler for an ops listener, which serves operators and monitoring systems.
func Ops(cfg Config) http.Handler {
	l := newListener(cfg, opsHint)
	get := func(pattern string, g accessLevel, h http.Handler) {
		l.handle(pattern, g, methodHandlers{http.MethodGet: h})
	}
	l.handle("/livez", openAccess, getAndHead(http.HandlerFunc(serveLive)))
	// Anyone may call /readyz. If the caller sends an API key, the response includes the reasons
	// for failed checks only if that API key has the permission auth.Read.
	l.handle("/readyz", openAccess, getAndHead(http.HandlerFunc(l.serveReady))).rights[http.MethodGet] = auth.Read
	l.handleMetrics()
	l.handle("/stat", apiKeyAccess, getAndHead(http.HandlerFunc(l.serveStat))).rights[http.MethodGet] = auth.Read
	l.handle("/loglevel", apiKeyAccess, methodHandlers{
		http.MethodGet: l.jsonHandler(l.serveLogLevel),
		http.MethodPut: l.jsonHandler(l.serveSetLogLevel),
	}).rights[http.MethodGet] = auth.Read
	get("/debug/pprof/profile", apiKeyAccess, l.cfg.Profiles)
	get("/debug/pprof/trace", apiKeyAccess, l.cfg.Profiles)
	l.handle("/debug/pprof/symbol", apiKeyAccess, methodHandlers{http.MethodGet: l.cfg.Profiles, http.MethodPost: l.cfg.Profiles})
	get("/debug/pprof/", apiKeyAccess, l.cfg.Profiles)
	get("/debug/pprof/{profile}", apiKeyAccess, l.cfg.Profiles)
	return l
}

func (l *listener) handleMetrics() {
	l.handle("/metrics", monitorAccess, getAndHead(l.cfg.MetricsHandler)).rights[http.MethodGet] = auth.Read
}

func (l *listener) serveLogLevel(http.ResponseWriter, *http.Request) (any, error) {
	return map[string]string{"level": l.cfg.Level.Level().String()}, nil
}

// serveSetLogLevel sets the log level to the text in the request body. The level lasts until the
// process ends or reloads its settings.
func (l *listener) serveSetLogLevel(w http.ResponseWriter, r *http.Request) (any, error) {
	body, err := readText(w, r, "the most of this path", maxLevelBody)
	if err != nil {
		return nil, err
	}
	if l.cfg.Level.UnmarshalText(bytes.TrimSpace(body)) != nil {
		return nil, BadBody("the body is a level as text: debug, info, warn or error")
	}
	l.cfg.Log.Info("log level set", "level", l.cfg.Level.Level())
	return l.serveLogLevel(w, r)
}
