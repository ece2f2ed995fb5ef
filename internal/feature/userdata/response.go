package userdata

import (
	"bufio"
	"context"
	"errors"
	"net/http"
	"time"

	"gopush/internal/feature/notify/devices"
	"gopush/internal/message"
	"gopush/internal/web"
)

const (
	// maxExports limits the memory of exports, each of which holds one page of messages. A further
	// request waits for up to maxExportWait, and is then refused.
	maxExports    = 8
	maxExportWait = 5 * time.Second
	// idleTimeout ends an export if the store or the caller makes no progress.
	idleTimeout = time.Minute
)

var errBusy = &web.Error{
	Status: http.StatusServiceUnavailable, Code: "busy", Header: map[string]string{"Retry-After": "1"},
	Message: "too many exports are in progress; try again later",
}

func (s *Service) serveExport(w http.ResponseWriter, r *http.Request) error {
	_, err := devices.ForUser(func(r *http.Request, user string) (any, error) {
		select {
		case s.exports <- struct{}{}:
			defer func() { <-s.exports }()
			return nil, s.sendExport(w, r, user)
		case <-time.After(maxExportWait):
			return nil, errBusy
		}
	})(r)
	return err
}

// sendExport streams the export. If that fails midway, it aborts the response.
func (s *Service) sendExport(w http.ResponseWriter, r *http.Request, user string) error {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	idle := time.AfterFunc(idleTimeout, cancel)
	defer idle.Stop()
	body := &responseBody{w: w, isAllowed: web.AccessCheck(r)}
	buffer := bufio.NewWriterSize(body, 16<<10)

	e := export{Config: &s.cfg, user: user, write: func(l line) error {
		idle.Reset(idleTimeout)
		text, err := message.AppendEncoded(buffer.AvailableBuffer(), l)
		if err != nil {
			return err
		}
		_, err = buffer.Write(append(text, '\n'))
		return err
	}}
	err := e.run(ctx)
	if err == nil {
		err = buffer.Flush()
	}
	if body.bytes == 0 {
		return err
	}
	web.CallerOf(r).Audit("export a user", user, "", map[string]int{"bytes": body.bytes})
	if err != nil {
		s.cfg.Log.Warn("the export of a user has failed", "bytes", body.bytes, "err", err)
		panic(http.ErrAbortHandler) // net/http closes the connection mid-response.
	}
	return nil
}

// A responseBody writes a response of unknown length, for as long as its caller has access.
type responseBody struct {
	w         http.ResponseWriter
	isAllowed func() bool
	bytes     int
}

func (b *responseBody) Write(p []byte) (int, error) {
	if !b.isAllowed() {
		return 0, errors.New("the API key has been withdrawn")
	}
	if err := http.NewResponseController(b.w).SetWriteDeadline(time.Now().Add(idleTimeout)); err != nil {
		return 0, err
	}
	if b.bytes == 0 {
		b.w.Header().Set("Content-Type", "application/x-ndjson")
		b.w.Header().Set("X-Content-Type-Options", "nosniff")
	}
	b.bytes += len(p)
	return b.w.Write(p)
}
