package web_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/web"
)

// startPush starts a push request to h. The parameter "size" is its Content-Length, or -1 if that
// is unknown. The test sends the body through the returned writer.
func startPush(t *testing.T, h http.Handler, path string, size int64) (w *httptest.ResponseRecorder, body *io.PipeWriter, served chan struct{}) {
	t.Helper()
	read, write := io.Pipe()
	r := httptest.NewRequestWithContext(context.Background(), "POST", path, read)
	r.Host, r.RemoteAddr, r.ContentLength = "127.0.0.1:6970", "127.0.0.1:5", size
	w, served = httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(served)
		h.ServeHTTP(w, r)
	}()
	return w, write, served
}

// A body that exceeds the free memory waits for other requests to finish, and is refused after a
// timeout. Small bodies are not delayed meanwhile.
func TestBodiesWaitForMemoryBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode()
		n.BodyBudget = web.NewBodyBudget(1000)
		h := loopback.admin(n.Config)
		_, slow, slowDone := startPush(t, h, "/v1/push/slow?expire=0", 450)
		synctest.Wait()
		for _, size := range []int64{51, 800, -1} {
			startedAt := time.Now()
			w, _, done := startPush(t, h, "/v1/push/crowded?expire=0", size)
			<-done
			if elapsed := time.Since(startedAt); elapsed != 10*time.Second {
				t.Errorf("a body of %d bytes waited for %v, want 10s", size, elapsed)
			}
			wantError(t, w, "a body that exceeds the budget", 503, "busy", "nothing was done")
			if w.Header().Get("Retry-After") != "1" {
				t.Errorf("headers %v, want Retry-After", w.Header())
			}
		}
		for range 2 {
			if w := doRequest(h, "POST", "/v1/push/small?expire=0", "x"); w.Code != 200 {
				t.Errorf("a concurrent small body = %d %s", w.Code, w.Body)
			}
		}
		wantError(t, doRequest(h, "POST", "/v1/push/large", string(make([]byte, 9<<20))), "an oversized body", 413, "too_large")

		next, body, nextDone := startPush(t, h, "/v1/push/next?expire=0", 100)
		synctest.Wait()
		slow.CloseWithError(errors.New("gone"))
		<-slowDone
		body.Write(make([]byte, 100))
		body.Close()
		<-nextDone
		if next.Code != 200 {
			t.Errorf("with free memory = %d %s", next.Code, next.Body)
		}
	})
}
