package web_test

import (
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/web"
)

// Callers that stop reading use up the memory budget for history pages of their own address.
// Callers from other addresses must not be delayed.
func TestHistoriesOfOneAddressDoNotKeepOthersWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := web.Public(nodeWithLargePages(t).Config)
		_, holding, read := startStalledCallers(t, h)
		startedAt := time.Now()
		r := httptest.NewRequestWithContext(t.Context(), "GET", "/1/msg/get?k=k1&m=0", nil)
		r.RemoteAddr = "198.51.100.7:1"
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if elapsed := time.Since(startedAt); w.Code != 200 || w.Body.Len() < 128<<10 || elapsed > time.Second {
			t.Errorf("with %d pages held for one address another one gets %d, %d bytes, after %v; want its history at once", holding, w.Code, w.Body.Len(), elapsed)
		}
		read()
	})
}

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
