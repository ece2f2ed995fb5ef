package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"
)

// ErrIncompleteKeys is the last element of UserKeys while the servers are still entering old keys
// into their index, after an upgrade or a change of namespaces.
var ErrIncompleteKeys = errors.New("the index of keys is not complete yet, so old keys may be missing")

// UserKeys returns the keys that belong to user, begin with prefix and have data, in byte order. An
// error is the last element; see also ErrIncompleteKeys.
func (p *Publisher) UserKeys(ctx context.Context, user, prefix string) iter.Seq2[string, error] {
	type keyPage struct {
		Keys       []string `json:"keys"`
		Next       string   `json:"next"`
		Incomplete bool     `json:"incomplete"`
	}
	op := newOperation("list the keys of user", "GET /v1/users/{user}/keys", user)
	return func(yield func(string, error) bool) {
		isIncomplete := false
		for after := ""; ; {
			page, err := p.do[keyPage](ctx, op.withQuery(optional("prefix", prefix, "after", after)))
			if err != nil {
				yield("", err)
				return
			}
			for _, key := range page.Keys {
				if !yield(key, nil) {
					return
				}
			}
			isIncomplete = isIncomplete || page.Incomplete
			after = page.Next
			if after == "" {
				break
			}
		}
		if isIncomplete {
			yield("", op.wrap(ErrIncompleteKeys))
		}
	}
}

// Export is the result of Publisher.ExportUser.
type Export struct {
	Incomplete bool   `json:"incomplete"` // see ErrIncompleteKeys
	Warning    string `json:"warning"`    // names the namespaces whose keys are not exported
}

// exportIdleTimeout is how long ExportUser waits for a line. A working server gives up earlier.
const exportIdleTimeout = 2 * time.Minute

// ExportUser writes the data that the servers have about user to w, as JSON lines without secrets.
// It repeats the request only until the response begins. After an error, w may have got a part.
func (p *Publisher) ExportUser(ctx context.Context, user string, w io.Writer) (result Export, err error) {
	const path = "/v1/users/{user}/export"
	op := newOperation("export user", "GET "+path, user)
	if _, err := op.encode(); err != nil {
		return Export{}, op.wrap(err)
	}
	err = p.send(ctx, p.retryFor >= 0, func(attemptCtx context.Context, base *url.URL) error {
		// The timeout of an attempt applies only until the response begins.
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		stopTimeout := context.AfterFunc(attemptCtx, func() { cancel(attemptCtx.Err()) })
		idle := time.AfterFunc(exportIdleTimeout, func() { cancel(context.DeadlineExceeded) })
		defer idle.Stop()
		resp, err := p.open(ctx, request{method: http.MethodGet, url: endpoint(base, path, user, nil)})
		stopTimeout()
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			text, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // Even a partial body is useful.
			return newError(resp, text)
		}
		if result, err = copyExport(w, resp.Body, idle); err != nil {
			return permanentError{err}
		}
		return nil
	})
	if err != nil {
		return Export{}, op.wrap(err)
	}
	return result, nil
}

// copyExport copies lines up to the one that ends an export. Only that line proves that nothing is
// missing, because a proxy may hide that a response was cut off.
func copyExport(w io.Writer, body io.Reader, idle *time.Timer) (Export, error) {
	for lines := bufio.NewReader(body); ; idle.Reset(exportIdleTimeout) {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return Export{}, fmt.Errorf("the response was cut off, so repeat the export: %w", err)
		}
		if _, err := w.Write(line); err != nil {
			return Export{}, err
		}
		if bytes.HasPrefix(line, []byte(`{"type":"end"`)) {
			var end struct{ Data Export }
			err := json.Unmarshal(line, &end)
			return end.Data, err
		}
	}
}
