package web

import (
	"context"
	"math"
	"net/http"

	"gopush/internal/base/fair"
)

// Every GET request to a JSON route waits for its turn before it reads anything, and keeps the turn
// until its answer is encoded. The connection then counts the answer until the caller has read it.
// The routes need no code for this:
//
//   - A route for backends reserves memory when the API key has been checked.
//   - A route for clients reserves memory when package actions grants access. So neither a refused
//     client nor a slow hook holds any.
//   - A route for operators must work while the memory is in use, so only the number of its
//     concurrent requests is limited. The same holds for a route with HasShortAnswer.

// answerFactor is the expected size of an answer, as a multiple of the size of the largest message.
// An answer can contain a payload twice: as a string and in base64.
const answerFactor = 2

// usualMessageBytes is the size of the largest message for which a request reserves memory in
// advance. If it reserved for a high max_message_bytes, small reads would run one after the other.
// So a route that reads messages must call ReserveMessage before it reads a larger one.
const usualMessageBytes = 1 << 20

// A reservation holds the memory, or the place among the concurrent requests, that one request has
// been granted.
type reservation struct {
	listener *listener
	release  func() // nil until the turn has begun; set by the request's goroutine

	from     fair.Address
	key      string
	maxBytes int // the size of the answer for which memory is reserved
}

type reservationKey struct{}

// withReservation returns a request for which ReserveAnswer works, and the function that ends the
// reservation.
func (l *listener) withReservation(r *http.Request) (_ *http.Request, release func()) {
	res := &reservation{listener: l}
	return r.WithContext(context.WithValue(r.Context(), reservationKey{}, res)), func() {
		if res.release != nil {
			res.release()
		}
	}
}

// ReserveAnswer waits for the memory with which r reads from key and encodes its answer. It does
// nothing if r already has that memory, or is not a GET request to a JSON route. The error wraps
// message.ErrUnavailable.
func ReserveAnswer(r *http.Request, key string) error { return awaitTurn(r, key, answerFactor) }

// awaitTurn reserves memory for the given number of the largest messages, which may be 0.
func awaitTurn(r *http.Request, key string, messages int) error {
	res, ok := r.Context().Value(reservationKey{}).(*reservation)
	if !ok || r.Method != http.MethodGet || res.release != nil {
		return nil
	}
	l := res.listener
	res.from, res.key = l.identifyCaller(r).address(), key
	return res.reserve(r.Context(), messages*min(l.cfg.largestPage(maxPageBytes), usualMessageBytes))
}

func (res *reservation) reserve(ctx context.Context, maxBytes int) (err error) {
	res.maxBytes = maxBytes
	_, res.release, err = res.listener.cfg.ReserveRead(ctx, res.from, res.key, maxBytes)
	return err
}

// AnyMessage is the size to pass to ReserveMessage if the size of the message is unknown.
const AnyMessage = math.MaxInt

// ReserveMessage enlarges the reservation of a request, if necessary, so that it covers a message
// of the given size in bytes. It does nothing if ctx has no reservation. Only the request's own
// goroutine may call it. The error wraps message.ErrUnavailable.
func ReserveMessage(ctx context.Context, size int) error {
	res, ok := ctx.Value(reservationKey{}).(*reservation)
	if !ok || res.release == nil {
		return nil
	}
	maxBytes := answerFactor * min(size, res.listener.cfg.largestPage(maxPageBytes))
	if maxBytes <= res.maxBytes {
		return nil
	}
	res.release() // Otherwise two requests could wait for each other's memory.
	return res.reserve(ctx, maxBytes)
}

// largestPage returns the maximum size of a page whose limit is maxBytes. A page always includes
// its first message, even if that message exceeds the limit.
func (cfg *Config) largestPage(maxBytes int) int {
	return max(maxBytes, cfg.Settings().MaxMessageBytes)
}

// serveInTurn calls the JSON function of a route that needs an API key.
func (rt Route) serveInTurn(_ http.ResponseWriter, r *http.Request) (_ any, err error) {
	queue := "\x00" + rt.Pattern // The prefix keeps the route apart from keys.
	switch {
	case rt.HasShortAnswer:
		err = awaitTurn(r, queue+r.PathValue("key"), 0)
	case rt.Backend:
		err = ReserveAnswer(r, r.PathValue("key"))
	default:
		err = awaitTurn(r, queue, 0)
	}
	if err != nil {
		return nil, err
	}
	return rt.JSON(r)
}

// ReserveRead is for a Route's Serve function. It calls Config.ReserveRead for the caller.
func (c *Caller) ReserveRead(ctx context.Context, key string, maxBytes int) (release func(), err error) {
	_, release, err = c.listener.cfg.ReserveRead(ctx, c.caller.address(), key, maxBytes)
	return release, err
}
