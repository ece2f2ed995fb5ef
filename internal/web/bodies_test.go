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

// begin starts a push to h with the Content-Length size, where -1 means unknown. The test sends the
// body through the returned writer.
func begin(t *testing.T, h http.Handler, path string, size int64) (w *httptest.ResponseRecorder, body *io.PipeWriter, served chan struct{}) {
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
func TestBodiesWaitForRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.Bodies = web.NewBodies(1000)
		h := loopback.admin(n.Config)
		_, slow, slowDone := begin(t, h, "/v1/push/slow?expire=0", 450)
		synctest.Wait()
		for _, size := range []int64{51, 800, -1} {
			began := time.Now()
			w, _, done := begin(t, h, "/v1/push/crowded?expire=0", size)
			<-done
			if took := time.Since(began); took != 10*time.Second {
				t.Errorf("a body of %d bytes waited for %v, want 10s", size, took)
			}
			wantProblem(t, w, "a body without room", 503, "busy", "nothing was done")
			if w.Header().Get("Retry-After") != "1" {
				t.Errorf("headers %v, want Retry-After", w.Header())
			}
		}
		for range 2 {
			if w := ask(h, "POST", "/v1/push/small?expire=0", "x"); w.Code != 200 {
				t.Errorf("a small body beside it = %d %s", w.Code, w.Body)
			}
		}
		wantProblem(t, ask(h, "POST", "/v1/push/large", string(make([]byte, 9<<20))), "a body that nobody reads", 413, "too_large")

		next, body, nextDone := begin(t, h, "/v1/push/next?expire=0", 100)
		synctest.Wait()
		slow.CloseWithError(errors.New("gone"))
		<-slowDone
		body.Write(make([]byte, 100))
		body.Close()
		<-nextDone
		if next.Code != 200 {
			t.Errorf("when there is room = %d %s", next.Code, next.Body)
		}
	})
}
