package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Health reports the state of the nodes to operators.
type Health interface {
	// Status collects the current state of all nodes.
	Status(ctx context.Context) Status
	// Charts returns the activity of all nodes during the given number of past minutes.
	Charts(ctx context.Context, minutes int) Charts
	// Watch calls send with the current activity of all nodes, immediately and then every second.
	// It returns when ctx ends, when the node stops, or when send fails.
	Watch(ctx context.Context, send func(Latest) error) error
}

// Status is the response to GET /v1/status.
type Status struct {
	Time     time.Time    `json:"time"`
	State    string       `json:"state"`    // "failing" if a problem is critical, else "working"
	Problems []Problem    `json:"problems"` // the most important first
	Nodes    []NodeStatus `json:"nodes"`    // sorted by name
	Needs    []Need       `json:"needs"`    // the nodes' dependencies
	Missing  []string     `json:"missing"`  // nodes that did not answer
}

// Problem is a condition that needs an operator's attention. It has the same code, metric and
// advice as the corresponding alert.
type Problem struct {
	// Code is the alert's name in snake case without the prefix, such as disk_nearly_full for
	// GopushDiskNearlyFull.
	Code  string    `json:"code"`
	Level string    `json:"level"` // the alert's severity (critical, warning), or note
	Node  string    `json:"node"`  // "" if all nodes are affected
	Since time.Time `json:"since"`
	Text  string    `json:"text"` // the problem and its consequences
	Do    string    `json:"do"`   // what to do
}

// NodeStatus is the state of one node.
type NodeStatus struct {
	Name        string    `json:"name"`
	Address     string    `json:"address"` // address of its admin listener
	State       string    `json:"state"`   // serving, draining, drained, not_ready
	Version     string    `json:"version"`
	Started     time.Time `json:"started"`
	Connections int64     `json:"connections"`
	Pushes      float64   `json:"pushes"`     // per second
	Deliveries  float64   `json:"deliveries"` // per second
	// P50 and P99 are percentiles of the time from a push to the subscribers' sockets. They are
	// null if nothing was delivered.
	P50            *float64 `json:"p50_ms"`
	P99            *float64 `json:"p99_ms"`
	QueuedBytes    int64    `json:"queued_bytes"` // memory that connections use
	QueuedMaxBytes int64    `json:"queued_max_bytes"`
	CPU            float64  `json:"cpu"`          // in cores
	MemoryBytes    int64    `json:"memory_bytes"` // memory of the process
	Share          float64  `json:"share"`        // fraction of all keys, from 0 to 1
}

// Need is the state of a server or a disk that the nodes depend on.
type Need struct {
	Name  string `json:"name"`  // disk, Redis, ZooKeeper, etcd
	State string `json:"state"` // working, failing
	Text  string `json:"text"`
}

// Charts is the response to GET /v1/stats. Each list has one value per step, oldest first. An
// unknown value is null.
type Charts struct {
	From        time.Time  `json:"from"`
	Step        int        `json:"step"` // seconds
	Pushes      []*float64 `json:"pushes"`
	Deliveries  []*float64 `json:"deliveries"`
	Connections []*float64 `json:"connections"`
	P50         []*float64 `json:"p50_ms"`
	P99         []*float64 `json:"p99_ms"`
	// Closed counts the closed connections by the reason label of gopush_connections_closed_total.
	Closed  map[string]int64 `json:"closed"`
	Missing []string         `json:"missing"`
}

// Latest is an event of GET /v1/stats/live.
type Latest struct {
	Time        time.Time `json:"time"`
	Pushes      float64   `json:"pushes"`
	Deliveries  float64   `json:"deliveries"`
	Connections int64     `json:"connections"`
	P50         *float64  `json:"p50_ms"`
	P99         *float64  `json:"p99_ms"`
	Problems    int       `json:"problems"`
}

const maxMinutes = 24 * 60

func (l *listener) handleHealth() {
	l.handle(statusPath, keyed, methods{http.MethodGet: l.v1(l.status)})
	l.handle(statsPath, keyed, methods{http.MethodGet: l.v1(l.charts)})
	turns := make(chan struct{}, maxLive)
	l.handle(liveStatsPath, keyed, methods{http.MethodGet: l.orRefuse(func(w http.ResponseWriter, r *http.Request) error {
		if _, err := query(r); err != nil {
			return err
		}
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
		default:
			return errLive
		}
		return l.live(w, r)
	})})
}

const (
	maxLive      = 100              // maximum readers of liveStatsPath per listener
	livePatience = 10 * time.Second // write timeout for one event
)

var errLive = &problem{
	Status: http.StatusServiceUnavailable, Code: "busy", Message: "too many callers read this already: close a page, or ask for " + statsPath,
	header: map[string]string{"Retry-After": "10"},
}

// live streams the activity of all nodes as Server-Sent Events. It stops when the caller
// disconnects, the node stops, or the caller's API key is removed.
func (l *listener) live(w http.ResponseWriter, r *http.Request) error {
	control := http.NewResponseController(w)
	// Clear the request's read deadline, which would end the response.
	if err := control.SetReadDeadline(time.Time{}); err != nil {
		return err
	}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Accel-Buffering", "no") // Tell nginx not to buffer the events.
	err := l.cfg.Health.Watch(r.Context(), func(latest Latest) error {
		if err := l.admit(l.callerOf(r), keyed); err != nil {
			return err
		}
		if err := control.SetWriteDeadline(time.Now().Add(livePatience)); err != nil {
			return err
		}
		text, err := json.Marshal(latest)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "data: %s\n\n", text); err != nil {
			return err
		}
		return control.Flush()
	})
	if err != nil {
		l.cfg.Log.Debug("events ended", "err", err)
	}
	return nil
}

func (l *listener) status(_ http.ResponseWriter, r *http.Request) (any, error) {
	if _, err := query(r); err != nil {
		return nil, err
	}
	return l.cfg.Health.Status(r.Context()), nil
}

func (l *listener) charts(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := query(r, "minutes")
	if err != nil {
		return nil, err
	}
	minutes := 15
	if s := q.Get("minutes"); s != "" {
		if minutes, err = strconv.Atoi(s); err != nil || minutes < 1 || minutes > maxMinutes {
			return nil, errParameter("minutes is a number from 1 to %d", maxMinutes)
		}
	}
	return l.cfg.Health.Charts(r.Context(), minutes), nil
}
