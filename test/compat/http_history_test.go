package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"gopush/internal/testkit"
)

func TestCompatHistoryAfterIDMinusOneHasMessage(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--legacy-rpc", "on")
	n.Push("k", `"wanted"`, "?expire=60")
	var all struct {
		Data struct{ Msgs []struct{ Mid int64 } }
	}
	a := testkit.DoHTTP(t, http.MethodGet, n.PublicURL("/1/msg/get?k=k&m=0"), "")
	if err := json.Unmarshal([]byte(a.Body), &all); err != nil || len(all.Data.Msgs) != 1 {
		t.Fatalf("/1/msg/get answered %s, want one message", a.Body)
	}
	for _, path := range []string{"/1/msg/get?k=k&m=", "/msg/get?key=k&mid="} {
		if a := testkit.DoHTTP(t, http.MethodGet, n.PublicURL(fmt.Sprint(path, all.Data.Msgs[0].Mid-1)), ""); !strings.Contains(a.Body, "wanted") {
			t.Errorf("%sID-1 answered %s, want the message", path, a.Body)
		}
	}
}
