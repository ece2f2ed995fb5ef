package apps

import (
	"net/http"
	"strings"
	"testing"

	"gopush/internal/access/auditlog"
	"gopush/internal/testkit"
)

func TestDeletionOfAStreamIsAuditedWithItsReason(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory")
	for _, step := range []struct {
		method, query string
		status        int
	}{
		{"PUT", "", http.StatusCreated},
		{"DELETE", "?reason=" + strings.Repeat("x", auditlog.MaxReasonBytes+1), http.StatusBadRequest},
		{"DELETE", "?reason=asked+by+Ada", http.StatusNoContent},
	} {
		if got := testkit.DoHTTP(t, step.method, n.AdminURL("/v1/stream/s"+step.query), ""); got.Status != step.status {
			t.Fatalf("%s with %.30q answers %d %s, want %d", step.method, step.query, got.Status, got.Body, step.status)
		}
	}
	const want = `"reason":"asked by Ada"`
	if got := testkit.DoHTTP(t, "GET", n.AdminURL("/v1/audit?key=s"), "").Body; !strings.Contains(got, want) {
		t.Errorf("the audit log has %s, want %s", got, want)
	}
}
