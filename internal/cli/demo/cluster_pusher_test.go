package demo

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
)

// A push without an answer may be stored at any later time, so the next line must wait for it.
func TestClusterPusherRepeatsAnUnansweredPushBeforeTheNextLine(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var attempts []string
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		attempts = append(attempts, r.Header.Get("Idempotency-Key"))
		if len(attempts) == 1 {
			panic(http.ErrAbortHandler)
		}
		_, _ = io.WriteString(w, `{"id":"1-0","stored":true}`)
	}))
	defer node.Close()

	lines := [][]byte{[]byte("first"), []byte("second")}
	p, err := newClusterPusher([]string{node.Listener.Addr().String()}, 1, lines, newPushTimes(1, len(lines)))
	if err != nil {
		t.Fatal(err)
	}
	for line := range lines {
		p.pushWithRetry(t.Context(), p.rooms[0], line)
	}

	mu.Lock()
	defer mu.Unlock()
	if want := []string{"line 0", "line 0", "line 1"}; !slices.Equal(attempts, want) {
		t.Errorf("the attempts have the idempotency keys %q, want %q", attempts, want)
	}
}
