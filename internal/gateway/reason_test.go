package gateway_test

import (
	"os"
	"strings"
	"testing"

	"gopush/internal/gateway"
)

// The reference documents every close reason, because browsers and metrics show them.
func TestEveryReasonIsDocumented(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/protocol.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(page), "### Why a connection ends\n")
	if !found {
		t.Fatal("docs/reference/protocol.md does not say why a connection ends")
	}
	section, _, _ = strings.Cut(section, "\n## ")
	for _, reason := range gateway.Reasons() {
		if !strings.Contains(section, "`"+reason.String()+"`") {
			t.Errorf("docs/reference/protocol.md does not have the reason %v", reason)
		}
	}
}
