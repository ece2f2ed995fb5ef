package admin

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"gopush/internal/web"
)

func TestWhyRefusesIDWhoseTimeDoesNotFitJSON(t *testing.T) {
	t.Parallel()
	e := &explainer{cfg: &Config{Settings: func() Settings { return Settings{MaxKeyBytes: 255} }}}
	for _, id := range []string{"253402300799999-0", "922337203685477-5807", "300000000000000", "9223372036854775807"} {
		_, err := e.serveWhy(httptest.NewRequest(http.MethodGet, "/v1/why?key=k&id="+id, nil))
		refusal, ok := errors.AsType[*web.Error](err)
		if !ok || refusal.Status != http.StatusBadRequest || !strings.Contains(refusal.Message, "too many digits") {
			t.Errorf("id=%s: got %v, want a refusal that names the cause", id, err)
		}
	}
}

func TestWhyRefusesIDWithBefore(t *testing.T) {
	t.Parallel()
	e := &explainer{cfg: &Config{Settings: func() Settings { return Settings{MaxKeyBytes: 255} }}}
	_, err := e.serveWhy(httptest.NewRequest(http.MethodGet, "/v1/why?key=k&id=1-0&before=2-0", nil))
	if refusal, ok := errors.AsType[*web.Error](err); !ok || !strings.Contains(refusal.Message, "cannot be combined") {
		t.Errorf("got %v, want a refusal of the combination", err)
	}
}
