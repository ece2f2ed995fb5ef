package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestMalformedConnectionIDIsRefused(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"", "5", "-5", "n2-", "n2-0"} {
		if _, err := parseConnectionQuery(httptest.NewRequest(http.MethodGet, "/v1/connections?id="+id, nil)); err == nil {
			t.Errorf("the id %q is accepted", id)
		}
	}
}
