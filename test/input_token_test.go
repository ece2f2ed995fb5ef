package test

import (
	"strings"
	"testing"
)

// A revocation without a token revokes all tokens of a key. An empty variable or an empty file in
// place of the token must not have that effect.
func TestEmptyTokenRevokesNothing(t *testing.T) {
	t.Parallel()
	n := startNode(t, "--auth", "token")
	tokens := n.adminURL("/v1/keys/k/tokens")
	if a := doHTTP(t, "POST", tokens, `{"token":"good"}`); a.status != 200 {
		t.Fatal(a.body)
	}
	if out, output, code := runCommand(t, "", "token", "k", "--admin", n.admin[0], "--revoke", ""); code == 0 || !strings.Contains(output, "the token is empty") {
		t.Errorf("gopush token k --revoke '': %d %s %s, want that the token is empty", code, out, output)
	}
	if out, output, code := runCommand(t, "", "token", "k", "--admin", n.admin[0], "--revoke", "good "); code == 0 || !strings.Contains(output, "ends with a space") {
		t.Errorf("gopush token k --revoke 'good ': %d %s %s, want that it ends with a space", code, out, output)
	}
	for _, saved := range []string{"\ufeff", "\x1a", "\r\n"} {
		if a := doHTTP(t, "DELETE", tokens, saved); a.status != 400 {
			t.Errorf("DELETE tokens with an empty file, %q: %d %s, want 400", saved, a.status, a.body)
		}
	}
	if a := doHTTP(t, "DELETE", tokens, ""); !strings.Contains(a.body, `"revoked":1`) {
		t.Errorf("the token was revoked before it was meant: %s", a.body)
	}
}
