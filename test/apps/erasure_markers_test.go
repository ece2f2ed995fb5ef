package apps

import (
	"net/url"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestErasureAndExportIncludeTheKeysOfAMarker(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, userNodeFlags("--auth", "token", "--namespace", `[
		{"prefix":"orders:#", "subscribe":"users"},
		{"prefix":"board:#", "subscribe":"users", "personal":false}]`)...)
	isOwned := map[string]bool{"orders:#ada": true, "orders:#ada,ben": false, "board:#ada": false, "issue:#ada": false}
	for key := range isOwned {
		testkit.DoHTTP(t, "POST", n.AdminURL("/v1/push/"+url.PathEscape(key)), `"data"`)
	}

	export := string(testkit.DoHTTP(t, "GET", n.AdminURL("/v1/users/ada/export"), "").Body)
	testkit.DoHTTP(t, "DELETE", n.AdminURL("/v1/users/ada"), "")
	for key, want := range isOwned {
		stored := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/keys/"+url.PathEscape(key)+"/messages"), "").Body
		isExported, isErased := strings.Contains(export, `"`+key+`"`), !strings.Contains(string(stored), `"data"`)
		if isExported != want || isErased != want {
			t.Errorf("%s is exported: %v, and erased: %v; want %v", key, isExported, isErased, want)
		}
	}
}
