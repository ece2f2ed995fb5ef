package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/web"
)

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

const (
	maxLive      = 100              // maximum readers of /v1/stats/live per listener
	livePatience = 10 * time.Second // write timeout for one event
)

var errLive = &web.Error{
	Status: http.StatusServiceUnavailable, Code: "busy", Message: "too many callers read this already: close a page, or ask for /v1/stats",
	Header: map[string]string{"Retry-After": "10"},
}

// liveHandler returns the handler of GET /v1/stats/live for one listener.
func (c *healthService) liveHandler() func(http.ResponseWriter, *http.Request) error {
	slots := make(chan struct{}, maxLive)
	return func(w http.ResponseWriter, r *http.Request) error {
		if _, err := web.ParseQuery(r); err != nil {
			return err
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			return errLive
		}
		return c.live(w, r)
	}
}

// live streams the activity of all nodes as Server-Sent Events. It stops when the caller
// disconnects, the node stops, or the caller's API key is removed.
func (c *healthService) live(w http.ResponseWriter, r *http.Request) error {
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
	hasAccess := web.AccessCheck(r)
	err := c.watch(r.Context(), func(latest Latest) error {
		if !hasAccess() {
			return errors.New("the caller has lost access")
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
		c.cfg.Log.Debug("events ended", "err", err)
	}
	return nil
}

// watch calls send with the current activity of all nodes, immediately and then every second. It
// returns when ctx ends, when the node stops, or when send fails.
func (c *healthService) watch(ctx context.Context, send func(Latest) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.serving, cancel)()
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		if err := send(latest(merge(c.ask(ctx)))); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// latest returns the cluster-wide totals of s.
func latest(s Status) Latest {
	l := Latest{Time: s.Time, Problems: len(s.Problems)}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		l.Pushes += n.Pushes
		l.Deliveries += n.Deliveries
		l.Connections += n.Connections
		l.P50, l.P99 = slower(l.P50, n.P50), slower(l.P99, n.P99)
	}
	return l
}
