package hooks

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

func TestHookThatKeepsFailingIsReported(t *testing.T) {
	t.Parallel()
	var isRepaired atomic.Bool
	c, s := newClient(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/rpc/secret" && !isRepaired.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		io.WriteString(w, `{"error":{"code":403,"message":"no"}}`)
	})
	s.RPCURLs = map[string]string{"bad": s.URLs[RPC] + "/secret"}
	c.Use(s)
	for range minFailures {
		if err := c.Err(); err != nil {
			t.Fatalf("reported too early: %v", err)
		}
		c.RPC(t.Context(), Caller{}, "bad", nil)
		c.RPC(t.Context(), Caller{}, "good", nil)
	}
	if err := c.Err(); err == nil || !strings.Contains(err.Error(), "rpc hook answered with status 502") || strings.Contains(err.Error(), "secret") {
		t.Errorf("Err() = %v, want the hook and the status without the path", err)
	}
	isRepaired.Store(true)
	c.RPC(t.Context(), Caller{}, "bad", nil)
	if c.Err() != nil {
		t.Errorf("after a valid answer, Err() = %v", c.Err())
	}
}
