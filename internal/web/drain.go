package web

import (
	"context"
	"fmt"
	"net/http"
)

// ErrStopping means that a drain cannot be undone because the process is stopping.
var ErrStopping error = &problem{Status: http.StatusConflict, Code: "stopping", Message: "the process is stopping, its drain cannot be taken back"}

// ErrUnknownNode means that no node has the requested name.
var ErrUnknownNode error = &problem{Status: http.StatusNotFound, Code: "unknown_node", Message: "no node has this name; GET /v1/cluster lists the nodes"}

// ErrSilentNode returns the error for a node that did not answer. It advises the operator to ask
// that node directly.
func ErrSilentNode(name string) error {
	return &problem{
		Status: http.StatusBadGateway, Code: "silent_node",
		Message: fmt.Sprintf("node %s has not answered in time, or has an older version of gopush; ask its own admin listener", name),
	}
}

// Drain controls the gradual disconnection of all subscribers of a node. An empty node name means
// this node. The methods return ErrStopping, or an error that says that the node cannot be asked.
// They are safe for concurrent use.
type Drain interface {
	// Begin starts draining a node, unless it is already draining.
	Begin(ctx context.Context, node string) (DrainView, error)
	// Undo ends the drain, so that the node accepts subscribers and owns keys again.
	Undo(ctx context.Context, node string) (DrainView, error)
	// Look returns the progress of a node's drain.
	Look(ctx context.Context, node string) (DrainView, error)
}

// DrainView is the state of a drain. Phase is one of:
//
//   - serving: the node is not being drained.
//   - waiting: for drain_delay, the only change is that /readyz fails, so that load balancers stop
//     sending clients.
//   - leaving: new subscribers are rejected with a retry time. In a cluster, other nodes take over
//     the keys, and this node relays them.
//   - telling: subscribers are disconnected, at most drain_rate per second, or faster if
//     drain_timeout would not suffice.
//   - drained: no subscriber is left. Pushes and reads are served until the process ends.
type DrainView struct {
	Phase       string  `json:"phase"`
	Told        int64   `json:"told"`        // subscribers that were disconnected
	Left        int     `json:"left"`        // known subscribers still to be disconnected
	Rate        int     `json:"rate"`        // subscribers per second
	Seconds     float64 `json:"seconds"`     // since the drain began
	Connections int     `json:"connections"` // all open connections, including backends
	Node        string  `json:"node"`
}

func (l *listener) handleDrain() {
	d := l.cfg.Drain
	l.handle("/v1/drain", keyed, methods{
		http.MethodGet:    l.v1(drainOf(d.Look)),
		http.MethodPost:   l.v1(l.recorded("drain", drainOf(d.Begin))),
		http.MethodDelete: l.v1(l.recorded("undo drain", drainOf(d.Undo))),
	})
}

// drainOf returns a handler function that calls do for the node named in the request.
func drainOf(do func(ctx context.Context, node string) (DrainView, error)) func(http.ResponseWriter, *http.Request) (any, error) {
	return func(_ http.ResponseWriter, r *http.Request) (any, error) {
		q, err := query(r, "node")
		if err != nil {
			return nil, err
		}
		return do(r.Context(), q.Get("node"))
	}
}
