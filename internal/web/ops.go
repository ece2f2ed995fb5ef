package web

import (
	"bytes"
	"net/http"
	"net/http/pprof"

	"gopush/internal/auth"
)

const (
	textType = "text/plain; charset=utf-8"

	maxLevelBody = 64 // bytes
)

// Ops returns the handler for an ops listener, which serves operators and monitoring systems.
func Ops(cfg Config) http.Handler {
	l := newListener(cfg, forOperators)
	get := func(pattern string, g guard, h http.Handler) {
		l.handle(pattern, g, methods{http.MethodGet: h})
	}
	l.handle("/livez", open, reading(http.HandlerFunc(live)))
	l.handle("/readyz", open, reading(http.HandlerFunc(l.ready))).rights[http.MethodGet] = auth.Read // for the reasons
	l.handle("/metrics", keyed, reading(l.cfg.Exposition)).rights[http.MethodGet] = auth.Read
	l.handle("/stat", keyed, reading(http.HandlerFunc(l.stat))).rights[http.MethodGet] = auth.Read
	l.handle("/loglevel", keyed, methods{
		http.MethodGet: l.v1(l.level),
		http.MethodPut: l.v1(l.setLevel),
	}).rights[http.MethodGet] = auth.Read
	get("/debug/pprof/profile", keyed, http.HandlerFunc(pprof.Profile))
	get("/debug/pprof/trace", keyed, http.HandlerFunc(pprof.Trace))
	l.handle("/debug/pprof/symbol", keyed, methods{
		http.MethodGet:  http.HandlerFunc(pprof.Symbol),
		http.MethodPost: http.HandlerFunc(pprof.Symbol),
	})
	// /debug/pprof/cmdline is omitted, because the command line may contain secrets.
	get("/debug/pprof/", keyed, http.HandlerFunc(pprof.Index))
	get("/debug/pprof/{profile}", keyed, http.HandlerFunc(pprof.Index))
	return l
}

func (l *listener) level(http.ResponseWriter, *http.Request) (any, error) {
	return map[string]string{"level": l.cfg.Level.Level().String()}, nil
}

// setLevel sets the log level to the text in the request body. The level lasts until the process
// ends or reloads its settings.
func (l *listener) setLevel(w http.ResponseWriter, r *http.Request) (any, error) {
	body, err := readText(w, r, "the most of this path", maxLevelBody)
	if err != nil {
		return nil, err
	}
	if l.cfg.Level.UnmarshalText(bytes.TrimSpace(body)) != nil {
		return nil, errBody("the body is a level as text: debug, info, warn or error")
	}
	l.cfg.Log.Info("log level set", "level", l.cfg.Level.Level())
	return l.level(w, r)
}
