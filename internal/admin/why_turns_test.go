package admin

import (
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestExplanationsTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		serve := make(turns, maxExplanations).limitServe(func(http.ResponseWriter, *http.Request) error {
			time.Sleep(time.Second)
			return nil
		})
		began := time.Now()
		var requests sync.WaitGroup
		for range 3 * maxExplanations {
			requests.Go(func() {
				if err := serve(nil, httptest.NewRequest("GET", "/", nil)); err != nil {
					t.Error(err)
				}
			})
		}
		requests.Wait()
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("the requests took %v, want three rounds of a second", took)
		}
	})
}
