package web

import (
	"bufio"
	"net"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// CountResponse counts a response of a route that has Route.AnswersLate. The argument "code" is the
// Error.Code of an error response, and otherwise empty.
func (m *Metrics) CountResponse(r *http.Request, status int, code string) {
	m.requests.WithLabelValues(r.Pattern, strconv.Itoa(status)).Inc()
	if code != "" {
		m.refused.WithLabelValues(code).Inc()
	}
}

// instrumentLate is like instrument, but does not count a request whose connection h takes over,
// because its status is not known yet.
func (m *Metrics) instrumentLate(route string, h http.Handler) http.Handler {
	seconds := m.seconds.MustCurryWith(map[string]string{"route": route})
	return promhttp.InstrumentHandlerDuration(seconds, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		late := &lateWriter{ResponseWriter: w, status: http.StatusOK}
		h.ServeHTTP(late, r)
		if !late.isHijacked {
			m.CountResponse(r, late.status, "")
		}
	}))
}

// lateWriter records what a handler has done with its request.
type lateWriter struct {
	http.ResponseWriter
	status     int
	isHijacked bool
}

func (w *lateWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *lateWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

func (w *lateWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	w.isHijacked = true
	return http.NewResponseController(w.ResponseWriter).Hijack()
}
