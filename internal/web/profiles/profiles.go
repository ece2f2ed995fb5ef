// Package profiles serves the profiles of the Go runtime. It is separate from package web, because
// importing net/http/pprof adds handlers to the default mux of the whole program.
package profiles

import (
	"net/http"
	"net/http/pprof"
)

// Handler serves the paths below /debug/pprof/. It omits cmdline, because the command line may
// contain secrets.
func Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
