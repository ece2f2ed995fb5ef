package access

import (
	"strings"
	"testing"

	"gopush/internal/testkit"
)

// A revocation request that names no token revokes all tokens of a key. If the token is empty by
// accident, for example because of an empty variable or file, nothing must be revoked.
func TestEmptyTokenRevokesNothing(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--auth", "token")
	tokens := n.AdminURL("/v1/keys/k/tokens")
	if a := testkit.DoHTTP(t, "POST", tokens, `{"token":"good"}`); a.Status != 200 {
		t.Fatal(a.Body)
	}
	if out, output, code := testkit.RunCommand(t, "", "token", "k", "--admin", n.Admin[0], "--revoke", ""); code == 0 || !strings.Contains(output, "the token is empty") {
		t.Errorf("gopush token k --revoke '': %d %s %s, want that the token is empty", code, out, output)
	}
	if out, output, code := testkit.RunCommand(t, "", "token", "k", "--admin", n.Admin[0], "--revoke", "good "); code == 0 || !strings.Contains(output, "ends with a space") {
		t.Errorf("gopush token k --revoke 'good ': %d %s %s, want that it ends with a space", code, out, output)
	}
	for _, saved := range []string{"\ufeff", "\x1a", "\r\n"} {
		if a := testkit.DoHTTP(t, "DELETE", tokens, saved); a.Status != 400 {
			t.Errorf("DELETE tokens with an empty file, %q: %d %s, want 400", saved, a.Status, a.Body)
		}
	}
	if a := testkit.DoHTTP(t, "DELETE", tokens, ""); !strings.Contains(a.Body, `"revoked":1`) {
		t.Errorf("the token was revoked before it was meant: %s", a.Body)
	}
}
