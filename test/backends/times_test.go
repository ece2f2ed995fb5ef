package backends

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit"
)

func TestAllRoutesReadTimesAndDurationsAlike(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--events", "--auth", "token")
	expect := func(path, body, want string) {
		t.Helper()
		if got := testkit.DoHTTP(t, "POST", n.AdminURL(path), body); got.Status >= http.StatusBadRequest || !strings.Contains(got.Body, want) {
			t.Errorf("POST %s with %s answers %d %s, want %s", path, body, got.Status, got.Body, want)
		}
	}
	inQuery := func(value string) string { return url.QueryEscape(strings.Trim(value, `"`)) }
	at := time.Now().Add(time.Hour).In(time.FixedZone("", 7200))
	for _, value := range []string{at.Format(`"2006-01-02 15:04:05 -0700"`), fmt.Sprint(at.Unix())} {
		want := at.UTC().Format(time.RFC3339)
		expect("/v1/push/k?at="+inQuery(value), "1", want)
		expect("/v1/push", `{"messages":[{"key":"k","payload":1,"at":`+value+`}]}`, want)
		expect("/v1/keys/k/inbox?user=ada", `{"mute":`+value+`}`, want)
	}
	for _, value := range []string{`3600.0`, `"3600"`, `"1h"`, `"PT1H"`} {
		for name, want := range map[string]string{"expire": `"id"`, "wake_after": `"id"`, "delay": `"at"`} {
			expect("/v1/push/k?"+name+"="+inQuery(value), "1", want)
			expect("/v1/push", fmt.Sprintf(`{"messages":[{"key":"k",%q:%s,"payload":1}]}`, name, value), want)
		}
		expect("/v1/keys/k/tokens", `{"lifetime":`+value+`}`, `"expires"`)
	}
}
