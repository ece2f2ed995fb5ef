package web_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/web"
)

// backupServer starts a server for GET /v1/backup that calls the given function to produce the
// backup.
func backupServer(t *testing.T, write func(context.Context, io.Writer) error) *httptest.Server {
	t.Helper()
	s := httptest.NewServer(web.BackupHandler(newFakeNode().Config, write))
	t.Cleanup(s.Close)
	return s
}

// The caller can tell whether a backup is complete, and gets the reason if no backup can be made.
func TestBackup(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		write  func(context.Context, io.Writer) error
		status int
		whole  bool
		body   string
	}{
		"whole":       {func(_ context.Context, w io.Writer) error { _, err := io.WriteString(w, "all"); return err }, 200, true, "all"},
		"cut off":     {func(_ context.Context, w io.Writer) error { io.WriteString(w, "part"); return errors.New("no more") }, 200, false, "part"},
		"no store":    {func(context.Context, io.Writer) error { return web.NoBackupError("use something else") }, 404, true, `{"error":{"code":"no_backup","message":"use something else"}}`},
		"unavailable": {func(context.Context, io.Writer) error { return message.ErrUnavailable }, 503, true, `{"error":{"code":"unavailable","message":"store unavailable"}}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			resp, err := http.Get(backupServer(t, c.write).URL + "/v1/backup")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if resp.StatusCode != c.status || string(body) != c.body || c.whole != (err == nil) {
				t.Errorf("got %d %q and %v, want %d %q, whole: %v", resp.StatusCode, body, err, c.status, c.body, c.whole)
			}
		})
	}
}

// A node makes only one backup at a time, to limit the extra load.
func TestConcurrentBackupIsRefused(t *testing.T) {
	t.Parallel()
	started, end := make(chan struct{}, 2), make(chan struct{})
	s := backupServer(t, func(_ context.Context, w io.Writer) error {
		_, err := io.WriteString(w, "x")
		started <- struct{}{}
		<-end
		return err
	})
	first := make(chan error, 1)
	go func() {
		resp, err := http.Get(s.URL)
		if err == nil {
			_, err = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
		}
		first <- err
	}()
	<-started
	resp, err := http.Get(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), `"busy"`) {
		t.Errorf("a second backup is answered %d %s, want 503 busy", resp.StatusCode, body)
	}
	close(end)
	if err := <-first; err != nil {
		t.Errorf("the first one ended with %v", err)
	}
}

// The write timeout that applies to other responses does not cut off a backup.
func TestBackupExtendsWriteDeadline(t *testing.T) {
	t.Parallel()
	backup := web.BackupHandler(newFakeNode().Config, func(_ context.Context, w io.Writer) error {
		_, err := io.WriteString(w, "all")
		return err
	})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := http.NewResponseController(w).SetWriteDeadline(time.Now()); err != nil {
			t.Error(err)
		}
		backup.ServeHTTP(w, r)
	}))
	defer s.Close()
	resp, err := http.Get(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); string(body) != "all" || err != nil {
		t.Errorf("got %q and %v, want all", body, err)
	}
}
