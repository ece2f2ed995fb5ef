package access

import (
	"net/http"
	"testing"

	"gopush/internal/testkit"
)

// On every path that a web page may use, the CORS headers let allowed origins read the response.
func TestAllowedOriginsCanReadResponses(t *testing.T) {
	t.Parallel()
	const shop, office = "https://shop.example", "https://office.example"
	n := testkit.StartNode(t, "--allowed-origins", shop, "--admin-origins", office)
	for _, tt := range []struct {
		url, method, origin string
		status              int
		allowed             string
	}{
		{n.PublicURL("/1/msg/get?k=k&m=0"), "GET", shop, 200, shop},
		{n.PublicURL("/1/msg/get?k=k&m=0"), "OPTIONS", shop, 204, shop},
		// An origin that is listed only in admin_origins may read the 403 response, but gets no
		// message.
		{n.PublicURL("/1/msg/get?k=k&m=0"), "GET", office, 403, office},
		{n.PublicURL("/2/server/get?k=k&p=1"), "GET", shop, 200, shop},
		{n.PublicURL("/1/time/get"), "GET", shop, 200, shop},
		{n.PublicURL("/v1/sub/k"), "OPTIONS", shop, 204, shop},
		{n.AdminURL("/v1/push/k"), "POST", office, 200, office},
		{n.AdminURL("/v1/push/k"), "OPTIONS", office, 204, office},
		{n.AdminURL("/v1/keys/k/messages"), "DELETE", office, 200, office},
		{n.AdminURL("/v1/push/k"), "POST", shop, 403, ""},
		{n.AdminURL("/v1/push/k"), "OPTIONS", shop, 403, ""},
		{n.OpsURL("/readyz"), "GET", office, 200, office},
		{n.OpsURL("/stat?type=server"), "GET", office, 200, office},
	} {
		a := testkit.DoHTTP(t, tt.method, tt.url, "", "Origin", tt.origin, "Access-Control-Request-Method", "POST", "Access-Control-Request-Headers", "authorization")
		if got := a.Header.Get("Access-Control-Allow-Origin"); a.Status != tt.status || got != tt.allowed {
			t.Errorf("%s %s from %s = %d %s, given to %q, want %d and %q", tt.method, tt.url, tt.origin, a.Status, a.Body, got, tt.status, tt.allowed)
		}
		if tt.status == http.StatusNoContent && a.Header.Get("Access-Control-Allow-Methods") == "" {
			t.Errorf("%s %s allows no method", tt.method, tt.url)
		}
	}
}
