package access

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// Some tools can authenticate only with a name and a password in their URL.
func TestAPIKeyAsBasicPassword(t *testing.T) {
	t.Parallel()
	long, short := strings.Repeat("0123456789abcdef", 2), "a-secret-of-26-characters!"
	n := testkit.StartNode(t, "--api-keys-push", "shop:"+long+",old:"+short, "--api-keys-on-loopback", "--public-api")
	for _, tt := range []struct {
		method, url, password string
		want                  int
	}{
		{"POST", n.AdminURL("/v1/push/k"), long, http.StatusOK},
		{"POST", n.AdminURL("/v1/push/k?tag=a:b"), short, http.StatusOK},
		{"POST", n.AdminURL("/v1/push/k"), "wrong", http.StatusUnauthorized},
		{"DELETE", n.AdminURL("/v1/keys/k/messages"), long, http.StatusForbidden},
		{"POST", n.PublicURL("/backend/v1/push/k"), long, http.StatusOK},
		{"POST", n.PublicURL("/backend/v1/push/k"), short, http.StatusUnauthorized},
	} {
		got := testkit.DoHTTP(t, tt.method, tt.url, "1", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte("any:"+tt.password)))
		// A challenge for Basic would make a browser ask for the key, and remember it.
		if got.Status != tt.want || strings.Contains(got.Header.Get("WWW-Authenticate"), "Basic") {
			t.Errorf("%s %s with the password %q: got %d %v, want %d", tt.method, tt.url, tt.password, got.Status, got.Header, tt.want)
		}
	}

	// A browser adds a password that it remembers to the requests of any site's page.
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("any:"+long))
	expectStatus(t, http.StatusUnauthorized, "POST", n.AdminURL("/v1/push/k"), "Authorization", basic, "Origin", "https://site.example")
	expectStatus(t, http.StatusUnauthorized, "POST", n.AdminURL("/v1/push/k"), "Authorization", basic, "Sec-Fetch-Site", "cross-site")
}
