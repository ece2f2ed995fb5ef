package web

import (
	"context"
	"net/http"
)

type admissionKey struct{}

// withAdmission wraps serve, whose response continues after it has returned. Through Admission,
// serve can detect later that the caller has lost access.
func (l *listener) withAdmission(serve func(http.ResponseWriter, *http.Request) error) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		c := l.callerOf(r)
		admitted := func() bool { return l.admit(c, keyed) == nil }
		return serve(w, r.WithContext(context.WithValue(r.Context(), admissionKey{}, admitted)))
	}
}

// Admission returns a function that reports whether the current settings still allow the request r.
// It is meant for the Serve function of a Stream on an admin listener.
func Admission(r *http.Request) func() bool {
	admitted, _ := r.Context().Value(admissionKey{}).(func() bool)
	return admitted
}
