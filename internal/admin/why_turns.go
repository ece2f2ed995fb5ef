package admin

import (
	"fmt"
	"net/http"

	"gopush/internal/message"
)

// maxExplanations limits the requests for explanations that read messages at the same time, because
// each holds a few times maxReadSize. They do not share the memory of the clients' reads, because
// operators need explanations most when that memory is in use.
const maxExplanations = 4

// turns is a semaphore for maxExplanations.
type turns chan struct{}

// limitJSON returns a handler that waits for its turn, and then calls handle.
func (t turns) limitJSON(handle func(*http.Request) (any, error)) func(*http.Request) (any, error) {
	return func(r *http.Request) (any, error) {
		select {
		case t <- struct{}{}:
			defer func() { <-t }()
			return handle(r)
		case <-r.Context().Done():
			return nil, fmt.Errorf("%w: too many explanations are in progress", message.ErrUnavailable)
		}
	}
}

// limitServe is like limitJSON, for a handler that writes its answer itself.
func (t turns) limitServe(serve func(http.ResponseWriter, *http.Request) error) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		_, err := t.limitJSON(func(r *http.Request) (any, error) { return nil, serve(w, r) })(r)
		return err
	}
}
