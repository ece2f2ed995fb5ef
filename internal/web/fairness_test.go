package web_test

import (
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/web"
)

// A backend that sends its request bodies slowly does not keep another backend from pushing.
func TestBodiesOfOneAddressDoNotKeepOthersWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode()
		n.BodyBudget = web.NewBodyBudget(1000)
		h := loopback.admin(n.Config)
		_, slow, slowDone := startPush(t, h, "/v1/push/slow?expire=0", 500)
		synctest.Wait()
		startedAt := time.Now()
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/v1/push/other?expire=0", strings.NewReader(strings.Repeat("x", 500)))
		r.Host, r.RemoteAddr = "127.0.0.1:6970", "127.0.0.2:5"
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if elapsed := time.Since(startedAt); w.Code != 200 || elapsed > time.Second {
			t.Errorf("another backend's push = %d %s after %v, want 200 at once", w.Code, w.Body, elapsed)
		}
		slow.Close()
		<-slowDone
	})
}
