package web

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"gopush/internal/base/fair"
)

// An event loop serves the requests whose bodies are in memory, and would stop while one waited.
func TestBodyInMemoryDoesNotWaitForTheBudget(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const body = "a body that fills the budget"
		budget := NewBodyBudget(int64(len(body)))
		unread := httptest.NewRequest(http.MethodPost, "/v1/live", strings.NewReader(body))
		unread.GetBody = nil
		release, err := budget.reserve(unread, fair.Address{}, len(body))
		if err != nil {
			t.Fatal(err)
		}
		defer release()

		if _, err := budget.reserve(unread, fair.Address{}, len(body)); err == nil {
			t.Error("a second unread body fits into the budget")
		}
		inMemory, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/live", strings.NewReader(body))
		if _, err := budget.reserve(inMemory, fair.Address{}, len(body)); err != nil {
			t.Errorf("a body in memory gets %v", err)
		}
	})
}
