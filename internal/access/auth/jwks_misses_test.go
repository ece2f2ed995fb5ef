package auth_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"gopush/internal/access/auth"
)

// The provider adds a key while its response with the old set is still on the way. That response
// must not count against a token that the new key has signed.
func TestKeyAddedDuringAFetchIsAccepted(t *testing.T) {
	t.Parallel()
	old, added := newKey(), newKey()
	var fetches atomic.Int64
	fetchBegun, mayRespond := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if fetches.Add(1) > 1 {
			fmt.Fprint(w, jwksOf(map[string]any{"old": old, "added": added}))
			return
		}
		close(fetchBegun)
		<-mayRespond
		fmt.Fprint(w, jwksOf(map[string]any{"old": old}))
	}))
	t.Cleanup(server.Close)
	clock := &fakeClock{now: jwtStart}
	j := newJWT(t, auth.JWTConfig{JWKSURL: server.URL, Now: clock.Now})
	oldToken, newToken := signEdDSA(t, old, "old"), signEdDSA(t, added, "added")

	var clients sync.WaitGroup
	clients.Go(func() { wantUser(t, j, oldToken, "the old key") })
	<-fetchBegun

	waiting := make(chan struct{}, 10)
	clients.Go(func() {
		if got, err := j.Connection(watchedContext{t.Context(), waiting}, newToken); err != nil || got.User != "42" {
			t.Errorf("the added key: Connection = %+v, %v, want user 42", got, err)
		}
	})
	<-waiting
	close(mayRespond)
	clients.Wait()

	if got := fetches.Load(); got != 2 {
		t.Errorf("%d fetches, want 2", got)
	}
}
