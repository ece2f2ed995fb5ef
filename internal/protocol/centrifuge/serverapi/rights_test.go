package serverapi

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"gopush/internal/access/auth"
	"gopush/internal/web"
)

// No method knows of prefixes. A method that learns to check its channels needs a test of its own.
func TestLimitedAPIKeyIsRefusedForEveryMethod(t *testing.T) {
	t.Parallel()
	key := auth.APIKey{Name: "billing", Rights: []string{auth.Read, auth.Push}, Prefixes: []string{"billing:"}}
	settings := &web.Settings{HadAPIKeys: true, APIKeys: new(auth.APIKeys).With(key, "s3cret")}
	handler := web.Admin(web.Config{Routes: new(API).Routes(), Settings: func() *web.Settings { return settings }})

	const params = `{"channel":"billing:1","data":1}`
	for name := range methods {
		method := string(name)
		for path, body := range map[string]string{
			"/api/" + method: params,
			"/api/batch":     `{"commands":[{"` + method + `":` + params + `}]}`,
			"/api":           `{"method":"` + method + `","params":` + params + `}`,
		} {
			r, w := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Authorization", "apikey s3cret")
			handler.ServeHTTP(w, r)
			if w.Code != http.StatusForbidden || !strings.Contains(w.Body.String(), "needs an API key without prefixes") {
				t.Errorf("%s at %s: %d %s, want 403 because of the prefixes", method, path, w.Code, w.Body)
			}
		}
	}
}
