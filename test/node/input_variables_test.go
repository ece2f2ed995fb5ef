package node

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

// A container may get its settings from an environment file with quotation marks and Windows line
// ends, or from YAML with one list element per line.
func TestInputFromContainerEnvironment(t *testing.T) {
	t.Parallel()
	n := testkit.StartNodeWith(t, t.TempDir(), []string{
		"env", "GOPUSH_API_KEYS=web:secret-of-web\nbilling:secret-of-billing\n", "GOPUSH_API_KEYS_ON_LOOPBACK=\"true\"\r", "GOPUSH_MAX_MESSAGE_BYTES=010\r",
		"GOPUSH_ADMIN_ORIGINS=https://a.example, https://b.example", testkit.BinaryPath(),
	})
	for _, tt := range []struct {
		key, body string
		want      int
	}{
		{"secret-of-web", "hello", http.StatusOK},
		{"secret-of-billing", "hello", http.StatusOK},
		{"", "hello", http.StatusUnauthorized},
		{"secret-of-web", "12345678901", http.StatusRequestEntityTooLarge},
		{"secret-of-web", "1234567890", http.StatusOK},
	} {
		if a := testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/k"), tt.body, "X-API-Key", tt.key, "Origin", "https://b.example"); a.Status != tt.want {
			t.Errorf("push %q with the API key %q: %d %s, want %d", tt.body, tt.key, a.Status, a.Body, tt.want)
		}
	}
}
