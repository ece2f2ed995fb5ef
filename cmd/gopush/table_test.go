package main

import (
	"strings"
	"testing"
)

// A key of 250 characters does not move the other columns out of sight.
func TestLongKeysAreTruncated(t *testing.T) {
	t.Parallel()
	if got := truncateKey(strings.Repeat("é", 250)); got != strings.Repeat("é", 59)+"…" {
		t.Errorf("the key is shown as %q", got)
	}
	if got := truncateKey("user-42"); got != "user-42" {
		t.Errorf("the key is shown as %q", got)
	}
}

// The result of a drain shows only the node, not the connection counts at its start.
func TestAuditFormatsResults(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]string{
		`{"phase":"waiting","told":0,"node":"n3"}`: "node: n3", `{"phase":"waiting","told":0}`: "", `{"deleted":14}`: "deleted: 14", `"failed"`: "failed",
	} {
		if got := formatResult([]byte(result)); got != want {
			t.Errorf("%s is shown as %q, want %q", result, got, want)
		}
	}
}
