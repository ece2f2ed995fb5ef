package web_test

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"testing"

	"gopush/internal/base/fair"
	"gopush/internal/web"
)

// The description of a key waits for other nodes, and must not keep memory from reads meanwhile.
func TestOnlyLongAnswersReserveMemory(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]int{"/v1/keys/k": 0, "/v1/keys/k/messages": 2 << 20} {
		n, reserved := newFakeNode(), -1
		n.ReserveRead = func(ctx context.Context, _ fair.Address, _ string, maxBytes int) (context.Context, func(), error) {
			reserved = maxBytes
			return ctx, func() {}, nil
		}
		if w := doRequest(loopback.admin(n.Config), "GET", path, ""); w.Code != 200 || reserved != want {
			t.Errorf("GET %s got %d and reserved %d bytes, want 200 and %d", path, w.Code, reserved, want)
		}
	}
}

func TestOnlyReadsOfLargeMessagesReserveForThem(t *testing.T) {
	t.Parallel()
	for path, want := range map[string]int{"/v1/size/100": 2 << 20, "/v1/size/5000000": 10_000_000, "/v1/keys/k/messages": 32 << 20} {
		n := newFakeNode()
		settings := *n.Settings()
		settings.MaxMessageBytes = 16 << 20
		n.Settings = func() *web.Settings { return &settings }
		n.Routes = []web.Route{{Pattern: "GET /v1/size/{size}", Backend: true, JSON: func(r *http.Request) (any, error) {
			size, _ := strconv.Atoi(r.PathValue("size"))
			return size, web.ReserveMessage(r.Context(), size)
		}}}
		held, peak := 0, 0
		n.ReserveRead = func(ctx context.Context, _ fair.Address, _ string, maxBytes int) (context.Context, func(), error) {
			held += maxBytes
			peak = max(peak, held)
			return ctx, sync.OnceFunc(func() { held -= maxBytes }), nil
		}
		if w := doRequest(loopback.admin(n.Config), "GET", path, ""); w.Code != 200 || peak != want || held != 0 {
			t.Errorf("GET %s got %d, reserved %d bytes and kept %d; want 200, %d and 0", path, w.Code, peak, held, want)
		}
	}
}
